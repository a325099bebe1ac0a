//! The run without generated faults, which measures workloads and finds peers and failpoints.

mod cache;

use std::path::Path;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use squall_explore::{BASELINE_SEED, Baseline, RunGenerator};
use squall_host::{Diagnostic, Diagnostics, Origin};
use squall_record::{FailedCheck, Selection, Summary, Verdict};
use squall_runner::event_counts::EventCountsSink;
use squall_runner::{RunError, RunOptions};

use crate::{PlannedRun, Project, child};
use cache::CacheEntry;

#[derive(Serialize, Deserialize)]
struct Outcome {
    baseline: Baseline,
    /// Set if the run did not pass.
    note: Option<String>,
    /// True if the run used an unsupported feature. Such outcomes are not cached.
    is_unsupported: bool,
}

/// Runs the baseline unless it is cached, and prints a note if it does not pass.
pub(crate) fn run(project: &Project) -> Result<Baseline, Diagnostics> {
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
    let entry = project.is_from_files.then(|| CacheEntry::new(&run.plan)).flatten();
    let outcome = if let Some(cached) = entry.as_ref().and_then(CacheEntry::read) {
        cached
    } else {
        let status = "running the scenario without generated faults";
        let outcome = child::run(&**frontend, status, |_| simulate(&run, generator));
        let outcome = outcome.map_err(|error| {
            let message =
                format!("the run without faults has no result: {}", secrets.masked(&error));
            let origin = Origin::new(file.clone(), 0);
            Diagnostic { help: replay.clone(), ..Diagnostic::at(origin, message) }
        })?;
        if let Some(entry) = entry.filter(|_| !outcome.is_unsupported) {
            // Without the entry, the next command only repeats the run.
            drop(entry.write(&outcome));
        }
        outcome
    };
    // Steps are shifted to repeat a known failure.
    if let Some(note) = outcome.note.filter(|_| !project.selection.shift_steps) {
        let replay = replay.map(|line| format!("\n  {line}")).unwrap_or_default();
        frontend.print(&format!("note: {note}{replay}"));
    }
    Ok(outcome.baseline)
}

fn simulate(run: &PlannedRun, generator: &RunGenerator) -> Result<Outcome, RunError> {
    let event_counts = generator.has_failpoints().then(EventCountsSink::default);
    let options = RunOptions { event_counts, ..run.options() };
    let record = run.simulate_with(&options, Arc::new(()), None)?;
    let events = options.event_counts.map(|sink| sink.lock().clone()).unwrap_or_default();
    Ok(Outcome {
        baseline: Baseline::new(&record, events),
        note: note(&record.summary, generator),
        is_unsupported: !record.summary.unsupported.is_empty(),
    })
}

fn note(summary: &Summary, generator: &RunGenerator) -> Option<String> {
    let (result, checks) = match summary.verdict {
        Verdict::Failed => ("fails", FailedCheck::from_summary(summary)),
        Verdict::Inconclusive if generator.measures_workload() => {
            ("is inconclusive", FailedCheck::inconclusive_in(summary))
        }
        // Checks such as `recovers` are inconclusive without faults.
        Verdict::Passed | Verdict::Inconclusive => return None,
    };
    let check = checks.first().map(|check| format!(": {check}")).unwrap_or_default();
    Some(format!("the scenario {result} even without generated faults{check}"))
}
