//! Performs one run on a cluster, including setup and teardown.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::Arc;

use itertools::Itertools;
use serde_json::Value;
use squall_fault::Fault;
use squall_host::Diagnostics;
use squall_kubernetes::KubePlan;
use squall_platform_common::{RunOwner, RunStart, unless_interrupted};
use squall_record::{PlatformKind, RunRecord};
use squall_runner::{ProgressListener, RunOptions};
use squall_scenario::{PlannedSystem, ScenarioPlan};
use squall_subprocess::kubectl::Kubectl;

use crate::nodes::NodeAccess;
use crate::objects::AppliedObjects;
use crate::platform::{ClusterPlatform, ClusterSystem, ClusterVersion};
use crate::preflight::PlannedSteps;
use crate::{ClusterContext, claims, clean, images, power, storage};

/// An error that prevented a run on a cluster from producing a record.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// Some steps are unsupported, or the cluster rejects some objects. Nothing was started.
    #[error("{0}")]
    Unsupported(Diagnostics),
    /// An error from `kubectl`, or a missing prerequisite.
    #[error("{0}")]
    Cluster(String),
    /// Some of the run's objects could not be removed.
    #[error("the run left resources behind: {}; run `squall clean` to remove them", .0.iter().format(", "))]
    Leftovers(Vec<String>),
    /// The run received Ctrl-C or SIGTERM and removed its objects.
    #[error("interrupted; all resources of the run were removed")]
    Interrupted,
    #[error("cannot run")]
    Io(#[from] std::io::Error),
}

impl From<String> for Error {
    fn from(message: String) -> Self {
        Self::Cluster(message)
    }
}

/// Checks that every step of a plan is supported on a cluster, without starting anything.
///
/// # Errors
/// Returns [`Error::Unsupported`] with a diagnostic for each unsupported step.
pub fn check(plan: &ScenarioPlan, context: &ClusterContext) -> Result<(), Error> {
    block_on(async {
        let names = node_names(&context.kubectl().get("nodes").await?);
        checked_steps(plan, &names, &NodeAccess::detect()).await.map(drop)
    })
}

/// Runs a plan on a cluster: creates its objects in dedicated namespaces, runs the scenario, and
/// deletes everything, even if interrupted. The plan must come from a
/// [`ProgramRegistry`](squall_scenario::ProgramRegistry) for real platforms.
///
/// # Errors
/// Unsupported steps and rejected objects are reported before anything starts.
pub fn run(
    plan: &ScenarioPlan,
    context: &ClusterContext,
    options: &RunOptions,
    progress: Arc<dyn ProgressListener>,
) -> Result<RunRecord, Error> {
    block_on(run_with_cleanup(plan, &context.kubectl(), options, progress))
}

/// Blocks on a future with a real-time runtime.
pub(crate) fn block_on<T>(what: impl Future<Output = Result<T, Error>>) -> Result<T, Error> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(what)
}

async fn run_with_cleanup(
    plan: &ScenarioPlan,
    kubectl: &Kubectl,
    options: &RunOptions,
    progress: Arc<dyn ProgressListener>,
) -> Result<RunRecord, Error> {
    let nodes = kubectl.get("nodes").await?;
    let names = node_names(&nodes);
    let access = NodeAccess::detect();
    let steps = checked_steps(plan, &names, &access).await?;

    clean::remove_dead(kubectl).await?;
    let owner = RunOwner::generate();
    let lock = owner.make_directory()?;

    let work = async {
        let system = prepare(plan, &steps, access, &nodes, kubectl, &owner, options.seed).await?;
        let begin = |run: &RunStart| ClusterPlatform::new(system, run);
        Ok(squall_platform_common::run_plan(
            plan,
            options,
            progress,
            PlatformKind::Kubernetes,
            begin,
        )
        .await)
    };
    let work = async {
        tokio::select! {
            result = work => result,
            () = clean::heartbeat_loop(kubectl, &owner) => unreachable!("the heartbeat loop never returns"),
        }
    };
    let result = unless_interrupted(work).await?;

    let left = clean::remove(kubectl, &owner).await?;
    // The lock protects the run from concurrent cleanups until here.
    drop(lock);
    owner.remove_directory()?;
    if !left.is_empty() {
        return Err(Error::Leftovers(left));
    }
    result.ok_or(Error::Interrupted)?
}

fn node_names(nodes: &[Value]) -> BTreeSet<String> {
    nodes.iter().filter_map(|node| node["metadata"]["name"].as_str().map(str::to_owned)).collect()
}

async fn checked_steps<'a>(
    plan: &'a ScenarioPlan,
    nodes: &'a BTreeSet<String>,
    access: &NodeAccess,
) -> Result<PlannedSteps<'a>, Error> {
    let steps = PlannedSteps::new(plan, nodes).map_err(|one| Error::Unsupported(one.into()))?;
    Diagnostics::check(steps.unsupported_steps(access).await).map_err(Error::Unsupported)?;
    Ok(steps)
}

/// Returns the first `InternalIP` of any node.
fn address(nodes: &[Value]) -> Option<IpAddr> {
    let addresses = nodes.iter().flat_map(|node| node["status"]["addresses"].as_array());
    let mut addresses = addresses.flatten().filter(|one| one["type"] == "InternalIP");
    addresses.find_map(|one| one["address"].as_str()?.parse().ok())
}

/// Performs all setup that precedes the start of the run's clock.
async fn prepare(
    plan: &ScenarioPlan,
    steps: &PlannedSteps<'_>,
    mut access: NodeAccess,
    nodes: &[Value],
    kubectl: &Kubectl,
    owner: &RunOwner,
    seed: u64,
) -> Result<ClusterSystem, Error> {
    let mut versions = Vec::new();
    for system in plan.all_versions().filter_map(PlannedSystem::kubernetes) {
        let mut objects = AppliedObjects::prepare(system, kubectl, owner).await?;
        plan.image_replacements.iter().for_each(|it| objects.replace_image(it));
        versions.push((system, objects));
    }

    let namespaces = BTreeSet::from_iter(versions.iter().flat_map(|(_, it)| it.namespaces.clone()));
    clean::check_free(kubectl, &namespaces).await?;
    let allowed = &plan.permissions.external;
    let affected_namespaces = BTreeSet::from_iter(namespaces.iter().chain(allowed).cloned());
    if plan.scenario.steps().any(|step| step.action.fault() == Some(&Fault::PowerOff)) {
        power::check_pods(&kubectl.get("pods --all-namespaces").await?, &affected_namespaces)?;
    }
    let class = prepare_storage(&mut versions, kubectl, owner, allowed).await?;

    versions[0].1.namespaces.clone_from(&namespaces);
    versions[0].1.make_namespaces().await?;
    for (_, objects) in &versions {
        Diagnostics::check(objects.rejected().await).map_err(Error::Unsupported)?;
    }

    if matches!(access, NodeAccess::Unavailable(_)) && steps.need_nodes() {
        access = access.start_helpers(kubectl, owner).await?;
        // The nodes' kernel features can be checked only through the helper pods.
        Diagnostics::check(steps.unsupported_steps(&access).await).map_err(Error::Unsupported)?;
    }
    let images = versions.iter().flat_map(|(_, objects)| objects.images()).collect();
    let tags = images::load(&kubectl.context, nodes, &images).await?;
    for (_, objects) in &mut versions {
        objects.use_loaded_images(&tags);
    }
    Ok(ClusterSystem {
        kubectl: kubectl.clone(),
        owner: owner.clone(),
        access,
        node_names: steps.nodes.clone(),
        versions: versions
            .iter()
            .map(|(plan, it)| ClusterVersion { plan: (*plan).clone(), objects: it.all() })
            .collect(),
        manifests: steps.manifests.clone(),
        namespaces,
        affected_namespaces,
        class,
        seed,
        has_client_link_faults: steps.affects_client_links(),
        startup_timeout: plan.scenario.system.startup_timeout,
        node: address(nodes),
        provides_sdk: plan.provides_sdk(),
    })
}

/// Selects the class of the claims that name none, and fails if an object could use existing storage
/// that is not `allowed`. Returns the class whose claims Squall provisions, if any.
async fn prepare_storage(
    versions: &mut [(&KubePlan, AppliedObjects<'_>)],
    kubectl: &Kubectl,
    owner: &RunOwner,
    allowed: &[String],
) -> Result<Option<String>, Error> {
    let cluster_default = storage::default_class(&kubectl.get("storageclasses").await?);
    let values = versions.iter().map(|(_, it)| it.all().into_iter().map(|it| it.1).collect());
    let candidates = &versions[..storage::versions_with_default(&Vec::from_iter(values))];
    let own_default = candidates.iter().rev().find_map(|(_, objects)| objects.default_class());
    let provisioned = match (&own_default, &cluster_default) {
        (None, None) => claims::create_class(kubectl, owner).await?,
        _ => None,
    };

    let volumes = kubectl.get("persistentvolumes").await?;
    let class = own_default.or(provisioned.clone()).or(cluster_default).unwrap_or_default();
    for (_, objects) in versions {
        objects.set_default_class(&class);
        let errors = objects.existing_storage(&volumes, &class, allowed);
        Diagnostics::check(errors).map_err(Error::Unsupported)?;
    }
    Ok(provisioned)
}
