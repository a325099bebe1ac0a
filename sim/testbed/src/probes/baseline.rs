//! The run without generated faults, which measures workloads and a failover, and finds peers and
//! failpoints.
//!
//! Its outcome is cached between commands. It only guides the generation of faults, so a stale entry
//! cannot cause a false verdict.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use squall_explore::{BASELINE_SEED, Baseline, RunGenerator};
use squall_host::{Diagnostic, Diagnostics, Origin};
use squall_record::{FailedCheck, Selection, Summary, Verdict};
use squall_runner::call_inventory::{CallSink, count_calls};
use squall_runner::event_counts::{EventCountsSink, ServiceEvents};
use squall_runner::{RunError, RunOptions};
use squall_scenario::Scenario;

use crate::planner::Planner;
use crate::project::Project;
use crate::request::{OpenError, Request, Target};
use crate::run::PlannedRun;
use crate::{fingerprint, preliminary};

#[derive(Serialize, Deserialize)]
struct Outcome {
    baseline: Baseline,
    /// Set if the run did not pass.
    note: Option<String>,
    /// True if the run used an unsupported feature. Such outcomes are not cached.
    is_unsupported: bool,
}

/// Gives the project's generator the result of the baseline, if its faults depend on one.
pub(crate) fn add(project: &mut Project) -> Result<(), OpenError> {
    if !project.generator.needs_baseline(project.selection()) {
        return Ok(());
    }
    if !project.is_real() {
        project.check_sandbox()?;
        let baseline = run(project)?;
        project.generator.set_baseline(baseline);
        project.generator.infer_leaders();
        return Ok(());
    }

    let request = Request { target: Target::Simulation, ..project.planner.request.clone() };
    let simulated = Project { planner: Planner::new(request), ..project.clone() };
    let scenario = Scenario::clone(&project.base().scenario);
    match simulated.with_scenario(scenario).and_then(|it| run(&it)) {
        Ok(mut baseline) => {
            if !std::mem::take(&mut baseline.events).is_empty() {
                project.frontend().print(
                    "note: failpoints are generated only in the simulation, so a seed may have other faults there",
                );
            }
            project.generator.set_baseline(baseline);
        }
        Err(errors) if project.generator.measures_workload() => return Err(errors.into()),
        Err(_) => project.frontend().print(
            "note: the system cannot be simulated, so peers are derived only from its manifests",
        ),
    }
    Ok(())
}

/// Runs the baseline unless it is cached, and prints a note if it does not pass.
fn run(project: &Project) -> Result<Baseline, Diagnostics> {
    let generator = &project.generator;
    let frontend = project.frontend();
    let mut selection = Selection {
        explore: false,
        branch: None,
        shift_steps: false,
        ..project.selection().clone()
    };
    let run = project.run(generator.plan(BASELINE_SEED, &selection)?.into_owned(), BASELINE_SEED);
    let file = &run.plan.scenario.file;
    let secrets = &run.plan.secrets;
    secrets.mask(&mut selection);
    let replay = frontend.replay_command(Path::new(&**file), &selection, run.seed);
    let replay = replay.map(|command| format!("replay: {command}"));
    let failover = project.selection().explore.then(|| generator.plan_failover(&selection));
    let failover = failover.flatten().map(|plan| project.run(plan, BASELINE_SEED));
    let key =
        project.planner.request.is_cacheable().then(|| fingerprint::digest(&run.plan)).flatten();
    let key = key.map(|digest| digest ^ u128::from(failover.is_some()));

    let status = "running the scenario without generated faults";
    let execute = |run| preliminary::run(frontend, status, |_| simulate(run, generator));
    let measure = || match failover.as_ref().map(execute) {
        Some(Ok(outcome)) if outcome.note.is_none() => Ok(outcome),
        // Only a run without the failover shows whether the scenario fails without faults.
        Some(Ok(first)) => execute(&run).map(|second| Outcome {
            note: second.note,
            is_unsupported: first.is_unsupported || second.is_unsupported,
            ..first
        }),
        Some(Err(_)) | None => execute(&run),
    };
    let outcome = preliminary::cached("baselines", key, |it: &Outcome| !it.is_unsupported, measure);
    let outcome = outcome.map_err(|error| {
        let message = format!("the run without faults has no result: {}", secrets.masked(&error));
        Diagnostic { help: replay.clone(), ..Diagnostic::at(Origin::new(file.clone(), 0), message) }
    })?;

    // Steps are shifted to repeat a known failure.
    if let Some(note) = outcome.note.filter(|_| !project.selection().shift_steps) {
        let replay = replay.map(|line| format!("\n  {line}")).unwrap_or_default();
        frontend.print(&format!("note: {note}{replay}"));
    }
    Ok(outcome.baseline)
}

fn simulate(run: &PlannedRun, generator: &RunGenerator) -> Result<Outcome, RunError> {
    let event_counts = generator.has_failpoints().then(EventCountsSink::default);
    let calls = generator.has_failpoints().then(CallSink::default);
    let options = RunOptions { event_counts, calls, ..run.options() };
    let record = run.simulate_with(&options, Arc::new(()), None)?;
    let mut events = options.event_counts.map(|sink| sink.lock().clone()).unwrap_or_default();
    let phases = &record.summary.phases;
    if let (Some(calls), Some(first), Some(last)) = (options.calls, phases.first(), phases.last()) {
        let period = Duration::from_millis(first.from_ms)..Duration::from_millis(last.to_ms);
        for (service, calls) in count_calls(&run.plan, &calls.lock(), period) {
            let empty = ServiceEvents { steady_time: calls.steady_time, classes: Vec::new() };
            events.entry(service).or_insert(empty).classes.extend(calls.classes);
        }
    }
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
