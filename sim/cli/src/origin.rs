//! The details that reports add to a record.

use std::sync::Arc;

use squall_record::{BuildInfo, Replay, RunRecord};
use squall_report::page;
use squall_runner::{RunError, RunOptions};
use squall_testbed::PlannedRun;

use crate::exit::print_stderr;

/// Runs a plan for an HTML report, adding the container implementations, the replay command,
/// headers and bodies, and traces of the notable requests and of lost and duplicated values.
pub(crate) fn simulate_with_traces(
    run: &PlannedRun,
    replay: Option<Replay>,
) -> Result<RunRecord, RunError> {
    let options =
        RunOptions { records_exchanges: true, records_guest_requests: true, ..run.options() };
    let mut record = run.simulate_with(&options, Arc::new(()), None)?;
    record.origin.replay = replay;
    record.origin.containers =
        squall_platform_simulated::with_versions(&run.plan.outline.containers);
    record.origin.build = Some(build_info());
    record.request_traces = run.trace_requests(&record, page::notable(&record))?;
    add_value_traces(run, &mut record);
    Ok(record)
}

/// Adds the traces of lost and duplicated values. If the replay fails, the verdict is still valid,
/// so this only prints a warning.
pub(crate) fn add_value_traces(run: &PlannedRun, record: &mut RunRecord) {
    match run.trace_values(record) {
        Ok(traces) => record.value_traces = traces,
        Err(error) => print_stderr(format_args!("warning: cannot trace the values: {error}")),
    }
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
