//! Converts typed objects to a plan: resolves references, loads programs and assigns addresses.

mod addresses;
mod api_server;
mod autoscalers;
mod container;
mod cron_jobs;
mod env;
mod guest;
mod loading;
mod local_image;
mod network_policies;
mod placement;
mod probes;
mod process_namespace;
mod references;
mod resolution;
mod selection;
mod services;
mod skipped;
mod sources;
mod storage;
mod template;
mod topology;
mod values;
mod volumes;
mod workloads;

use std::collections::BTreeMap;
use std::sync::Arc;

use squall_container::notes::{PlanningNotes, distinct};
use squall_container::{PlanningContext, program_names};
use squall_host::{Diagnostic, Diagnostics};

use super::documents::{ManifestObject, ParsedManifests};
use super::plan::{KubePlan, KubeService, PodContainer};
use super::rules::ApiRules;
use super::source;
use super::{hooks, http_routes};
use sources::ConfigSources;

pub(super) struct ConversionContext<'a> {
    planning: &'a PlanningContext<'a>,
    sources: ConfigSources<'a>,
    services: &'a [Arc<KubeService>],
    objects: &'a [ManifestObject],
    /// The names of the workloads that never start.
    excluded: &'a [String],
    /// The implementation of each container.
    resolutions: resolution::Resolutions,
}

/// Builds the plan.
///
/// # Errors
/// All errors that can be detected before the run, with file and line: values that the API server
/// rejects, unresolved references, containers without an implementation, and errors in a program's
/// own configuration.
pub fn plan(
    manifests: &ParsedManifests,
    planning: &PlanningContext<'_>,
) -> Result<KubePlan, Diagnostics> {
    Ok(plan_versions(std::slice::from_ref(manifests), planning)?.remove(0))
}

/// Like [`plan`], for the versions of a system. A Service has the same address and node ports in all of them.
///
/// # Errors
/// Same as [`plan`].
pub fn plan_versions(
    versions: &[ParsedManifests],
    planning: &PlanningContext<'_>,
) -> Result<Vec<KubePlan>, Diagnostics> {
    let mut plans = Vec::new();
    let mut all_notes = Vec::new();
    for manifests in versions {
        let notes = PlanningNotes::with_existing(&manifests.warnings, &manifests.without_effect);
        plans.push(convert(manifests, planning, &plans, &notes));
        // Loading programs is pointless while their input is invalid.
        notes.check()?;
        all_notes.push(notes);
    }
    Diagnostics::check(unknown_programs(&plans, planning))?;

    for (plan, manifests, notes) in itertools::izip!(&mut plans, versions, all_notes) {
        plan.container_info = loading::check(plan, planning, &manifests.exclude, &notes);
        notes.check()?;
        notes.warnings.borrow_mut().extend(notes.unsupported.borrow().iter().cloned());
        plan.warnings = distinct(notes.warnings.take());
        plan.unsupported = distinct(notes.unsupported.take());
        plan.ignored = distinct(notes.ignored.take());
    }
    Ok(plans)
}

fn convert(
    manifests: &ParsedManifests,
    planning: &PlanningContext<'_>,
    earlier: &[KubePlan],
    notes: &PlanningNotes,
) -> KubePlan {
    let objects = &manifests.objects;
    let services = services::all(objects, earlier, notes);
    let mut context = ConversionContext {
        planning,
        sources: ConfigSources::new(objects, manifests.may_create_secrets),
        services: &services,
        objects,
        excluded: &manifests.exclude,
        resolutions: BTreeMap::new(),
    };
    context.resolutions = resolution::resolve_containers(&context);

    let rules = ApiRules::default();
    let mut plan = KubePlan { documents: manifests.documents.clone(), ..KubePlan::default() };
    for object in objects {
        rules.check(object.kind.name, &object.root(notes));
        // An excluded workload never starts, so it needs no implementation.
        let discarded = PlanningNotes::default();
        let workload_notes =
            if manifests.exclude.contains(&object.name) { &discarded } else { notes };
        plan.workloads.extend(workloads::workload(object, &context, workload_notes).map(Arc::new));
        plan.budgets.extend(selection::budget(object, notes));
    }

    plan.api = api_server::plan(&context);
    let has_guests = containers(&plan).any(|container| container.implementation.is_real());
    plan.has_api_server = has_guests && !planning.is_real_platform;
    plan.services = services;
    plan.network_policies = network_policies::all(objects, notes);
    autoscalers::apply(&mut plan, objects, notes);
    http_routes::check(objects, notes);
    plan.objects = source::objects(manifests);
    plan.install_steps = hooks::install_steps(&plan.objects);
    topology::attach(&mut plan);

    workloads::distinct_names(&plan, notes);
    selection::check(&plan, objects, notes);
    skipped::report(manifests, &plan, planning.is_real_platform, notes);
    plan
}

/// Returns the containers of all pod templates.
fn containers(plan: &KubePlan) -> impl Iterator<Item = &PodContainer> {
    plan.workloads.iter().flat_map(|workload| workload.template.all_containers())
}

/// Reports `use` keys that match no workload, container or image.
fn unknown_programs(plans: &[KubePlan], planning: &PlanningContext<'_>) -> Vec<Diagnostic> {
    let containers = Vec::from_iter(plans.iter().flat_map(containers));
    let names = plans.iter().flat_map(|plan| &plan.workloads).map(|it| it.name.as_str());
    let names: Vec<&str> = names.chain(containers.iter().map(|it| it.name.as_str())).collect();
    // `patroni: installed` refers to containers by the name of their emulator.
    let emulators = containers.iter().filter(|it| it.implementation.is_real());
    let emulators = emulators.filter_map(|it| it.emulator);
    let images = containers.iter().map(|it| it.image.as_str());
    let images: Vec<&str> = images.chain(emulators).collect();
    program_names::unknown(planning.programs, "container", &names, &images)
}
