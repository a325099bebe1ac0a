//! The run without generated faults, which measures workloads and finds peers and failpoints.

use std::path::Path;
use std::sync::Arc;

use squall_explore::BASELINE_SEED;
use squall_host::{Diagnostic, Diagnostics, Origin};
use squall_record::{FailedCheck, RunRecord, Selection, Verdict};
use squall_runner::RunOptions;
use squall_runner::event_counts::{EventCounts, EventCountsSink};

use crate::{PlannedRun, Project, child};

/// Runs the baseline, and prints a note if it does not pass.
pub(crate) fn run(project: &Project) -> Result<(RunRecord, EventCounts), Diagnostics> {
    let Project { generator, frontend, .. } = project;
    let selection =
        Selection { explore: false, branch: None, shift_steps: false, ..project.selection.clone() };
    let run = PlannedRun {
        plan: generator.plan(BASELINE_SEED, &selection)?.into_owned(),
        seed: BASELINE_SEED,
    };
    let (file, secrets) = (&run.plan.scenario.file, &run.plan.secrets);
    let replay = frontend.replay_command(Path::new(&**file), &selection, run.seed);
    let replay = replay.map(|command| format!("replay: {command}"));
    let status = "running the scenario without generated faults";
    let (record, events) = child::run(&**frontend, status, |_| {
        let event_counts = generator.has_failpoints().then(EventCountsSink::default);
        let options = RunOptions { event_counts, ..run.options() };
        let record = run.simulate_with(&options, Arc::new(()), None)?;
        Ok((record, options.event_counts.map(|sink| sink.lock().clone()).unwrap_or_default()))
    })
    .map_err(|error| {
        let message = format!("the run without faults has no result: {}", secrets.masked(&error));
        Diagnostic { help: replay.clone(), ..Diagnostic::at(Origin::new(file.clone(), 0), message) }
    })?;
    let summary = &record.summary;
    let (result, checks) = match summary.verdict {
        // Steps are shifted to repeat a known failure.
        _ if project.selection.shift_steps => return Ok((record, events)),
        Verdict::Failed => ("fails", FailedCheck::from_summary(summary)),
        Verdict::Inconclusive if generator.measures_workload() => {
            ("is inconclusive", FailedCheck::inconclusive_in(summary))
        }
        // Checks such as `recovers` are inconclusive without faults.
        Verdict::Passed | Verdict::Inconclusive => return Ok((record, events)),
    };
    let check = checks.first().map(|check| format!(": {check}")).unwrap_or_default();
    let replay = replay.map(|line| format!("\n  {line}")).unwrap_or_default();
    frontend.print(&format!(
        "note: the scenario {result} even without generated faults{check}{replay}"
    ));
    Ok((record, events))
}
