//! The short scenario of `squall init`: the system, the options, and `experiments: default`.

use std::path::Path;

use squall_host::{Diagnostic, Diagnostics};
use squall_record::{MaskedOption, Selection};
use squall_scenario::file::DefaultExperiments;
use squall_scenario::file::relocate::rebase_path;
use squall_scenario::{Scenario, ScenarioPlan};

use crate::examples::{inline_requests, masked_option, texts};
use crate::options::{check_unmasked, command_option};
use crate::project::Project;
use crate::request::{Request, Source};

/// Turns a request for manifests into one for a scenario that has its options as keys, apart from `--from`.
/// Returns `None` for a scenario file, and if the system gets no default experiments.
///
/// # Errors
///
/// Fails if the request is invalid, or if the credentials of an example cannot be replaced with variables.
pub fn short_request(request: Request) -> Result<Option<Request>, Diagnostics> {
    let request = Request { findings: None, ..request };
    let Selection { test, requests, from, .. } = request.selection.clone();
    let selection =
        Selection { test: None, requests: Vec::new(), from: None, ..request.selection.clone() };
    let system = Project::read(Request { selection, ..request.clone() })?;
    let has_load = system.needs_discovery() || test.is_some() || !requests.is_empty();
    if !system.written.is_starter || !has_load {
        return Ok(None);
    }

    let mut scenario =
        Scenario { is_starter: false, description: None, ..system.written.without_load() };
    let mut default = DefaultExperiments::default();
    for option in &requests {
        default.requests.push(example(option, &mut scenario, system.base())?.into());
    }
    let workload = test.as_ref().map(|it| command_option("--test", it)).transpose()?;
    scenario.default_experiments =
        Some(DefaultExperiments { workload: workload.clone(), ..default });

    // `--test` replaces the command of more services than `workload` does, so the file may have to say so.
    if let Some(workload) = workload {
        let mut explicit = scenario.clone();
        explicit.use_test(workload, request.directory(), &system.planner.source())?;
        if explicit.system.over != system.planner.plan(scenario.clone())?.scenario.system.over {
            scenario = explicit;
        }
    }
    let source = Source::Code(Box::new(request.code_for(scenario)));
    Ok(Some(Request { source, selection: Selection { from, ..Selection::default() }, ..request }))
}

/// Returns a value of `--request` as an entry of `requests`.
fn example(
    option: &MaskedOption,
    scenario: &mut Scenario,
    plan: &ScenarioPlan,
) -> Result<String, Diagnostic> {
    check_unmasked("--request", option)?;
    let value = option.value.trim();
    if Path::new(value).is_file() {
        return Ok(rebase_path(value, Path::new("-"), Path::new(&*scenario.file)));
    }

    let requests = inline_requests(value);
    let concealed = plan.conceal_example(scenario, value, requests.iter().map(texts));
    let origins =
        |text: &str| Vec::from_iter(inline_requests(text).into_iter().map(|it| it.origin));
    if masked_option(&concealed).masked != concealed || origins(&concealed) != origins(value) {
        let message =
            format!("`--request '{}'` has credentials that cannot be saved", option.masked);
        return Err(Diagnostic::new(message).help("write `$NAME` for each, and set it in `.env`"));
    }
    Ok(concealed)
}
