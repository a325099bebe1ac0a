//! The details that reports add to a record.

use std::sync::Arc;

use squall_record::{BuildInfo, PlatformKind, Replay, RunRecord};
use squall_report::page;
use squall_runner::{RunError, RunOptions};
use squall_scenario::ScenarioPlan;
use squall_testbed::PlannedRun;
use squall_testbed::fingerprint::Fingerprint;

/// Runs a plan for an HTML report, with headers and bodies, and with traces of the notable requests and of
/// lost and duplicated values.
pub(crate) fn simulate_with_traces(
    run: &PlannedRun,
    replay: Option<Replay>,
) -> Result<RunRecord, RunError> {
    let options =
        RunOptions { records_exchanges: true, records_guest_requests: true, ..run.options() };
    let mut record = run.simulate_with(&options, Arc::new(()), None)?;
    record.origin.replay = replay;
    record.origin.replay.iter_mut().for_each(|it| run.plan.secrets.mask(&mut it.selection));
    add_build(&mut record, &run.plan, &Fingerprint::new());

    let requests = page::notable(&record);
    run.add_traces(&mut record, requests).map(|()| record)
}

/// Adds the versions of Squall and of the containers, and the fingerprint.
pub(crate) fn add_build(record: &mut RunRecord, plan: &ScenarioPlan, fingerprint: &Fingerprint) {
    if record.summary.platform == PlatformKind::Simulation {
        record.origin.containers =
            squall_platform_simulated::with_versions(&plan.outline.containers);
    }
    record.origin.fingerprint.clone_from(fingerprint);
    record.origin.build = Some(build_info());
}

/// Returns the Squall version and the current date.
pub(crate) fn build_info() -> BuildInfo {
    let date = chrono::DateTime::<chrono::Utc>::from(std::time::SystemTime::now());
    BuildInfo {
        squall: crate::VERSION.to_owned(),
        date: date.format("%Y-%m-%d %H:%M UTC").to_string(),
    }
}

/// Converts a scenario name to a file stem: `web (kvstore)` becomes `web-kvstore`.
pub(crate) fn file_stem(name: &str, variant: Option<&str>) -> String {
    let stem = match variant {
        Some(variant) => name.replace(&format!(" ({variant})"), &format!("-{variant}")),
        None => name.to_owned(),
    };
    // The project chooses the name, so it must not select a directory.
    stem.replace('/', "-")
}
