//! The run without faults that finds the distinct calls between services and storage syscalls.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use squall_explore::BASELINE_SEED;
use squall_host::Mutex;
use squall_record::calls::{CallInventory, CallScope};
use squall_record::sweep::SweepVerdict;
use squall_record::{FailedCheck, Summary, Verdict};
use squall_runner::call_inventory::{CallSink, distinct_calls};
use squall_runner::syscall_inventory::{PhaseLog, SyscallSink, distinct_syscalls};
use squall_runner::{RunError, RunOptions};
use squall_scenario::file::ExecStep;

use crate::preliminary;
use crate::project::Project;
use crate::run::PlannedRun;

/// The reason why no call can be tested.
#[derive(Debug)]
pub struct NoCalls {
    pub verdict: SweepVerdict,
    pub message: String,
}

pub(crate) fn find(project: &Project, scope: CallScope) -> Result<CallInventory, NoCalls> {
    let base = project.base();
    let frontend = project.frontend();
    let stop =
        |verdict, message: String| NoCalls { verdict, message: base.secrets.masked(&message) };
    let no_result = |why: String| {
        stop(SweepVerdict::Error, format!("the run without faults has no result: {why}"))
    };

    let plan = project.generator.plan_calls(BASELINE_SEED, None);
    let plan = plan.map_err(|errors| no_result(errors.to_string()))?;
    let run = project.run(plan, BASELINE_SEED);
    let status = "running the scenario without faults, to find its calls";
    let (summary, inventory) =
        preliminary::run(frontend, status, |_| simulate(project, &run, scope))
            .map_err(no_result)?;

    // An invariant such as `recovers` can be decided only in a run with a fault.
    let may_need_fault = !base.scenario.invariants.is_empty() && summary.unsupported.is_empty();
    let (verdict, checks) = match summary.verdict {
        Verdict::Failed => (SweepVerdict::Failed, FailedCheck::from_summary(&summary)),
        Verdict::Inconclusive if !may_need_fault => {
            (SweepVerdict::Inconclusive, FailedCheck::inconclusive_in(&summary))
        }
        _ if inventory.rows.is_empty() => {
            return Err(stop(
                SweepVerdict::Inconclusive,
                no_calls_message(scope, &inventory.notes),
            ));
        }
        _ => return Ok(inventory),
    };

    let why = checks.first().map(ToString::to_string).unwrap_or_default();
    let mut error = stop(verdict, format!("the run without faults did not pass: {why}"));
    // No command line removes the scenario's own faults.
    if base.scenario.steps().eq(run.plan.scenario.steps()) {
        let file = Path::new(&*base.scenario.file);
        let mut selection = project.selection().clone();
        base.secrets.mask(&mut selection);
        let replay = frontend.replay_command(file, &selection, run.seed);
        error.message.extend(replay.map(|command| format!("\n  replay: {command}")));
    }
    Err(error)
}

fn simulate(
    project: &Project,
    run: &PlannedRun,
    scope: CallScope,
) -> Result<(Summary, CallInventory), RunError> {
    let calls = CallSink::default();
    let syscalls = SyscallSink::default();
    let options = RunOptions {
        calls: (scope != CallScope::Storage).then(|| calls.clone()),
        syscalls: (scope != CallScope::Network).then(|| syscalls.clone()),
        ..run.options()
    };
    let phases = Arc::new(Mutex::new(PhaseLog::default()));
    let summary = run.simulate_with(&options, phases.clone(), None)?.summary;
    let phases = phases.lock();
    let is_late = |at: Duration| phases.times.last().is_none_or(|phase| at >= phase.end);
    // A failpoint is armed after the events at the start of its phase.
    let phase_at = |at: Duration| phases.times.iter().position(|it| it.start < at && at < it.end);
    let calls = calls.lock();
    let syscalls = syscalls.lock();
    let mut inventory = distinct_calls(&run.plan, &calls, phase_at);
    project.generator.remove_forbidden_kills(run.seed, &mut inventory.rows);
    let crashes = project.generator.permitted_crashes(run.seed);
    let storage = distinct_syscalls(&syscalls, &phases, crashes, &run.plan.secrets);
    inventory.rows.extend(storage.rows);
    inventory.notes.extend(storage.notes);
    let mut times = calls.iter().map(|it| it.at).chain(syscalls.values().flatten().map(|it| it.at));
    if run.plan.scenario.exec_commands().any(ExecStep::is_top_level_workload) && times.any(is_late)
    {
        let note =
            "the calls after the last phase are not tested; lengthen it to cover the workload";
        inventory.notes.push(note.to_owned());
    }
    Ok((summary, inventory))
}

fn no_calls_message(scope: CallScope, notes: &[String]) -> String {
    let network =
        "no service called another (the calls of clients and of the test container do not count)";
    let storage = "no unmodified program synced, renamed or removed a file where it can be tested";
    let reason = match scope {
        CallScope::All => &format!("{network}, and {storage}"),
        CallScope::Network => network,
        CallScope::Storage => storage,
    };
    let notes = String::from_iter(notes.iter().map(|note| format!("\n  note: {note}")));
    format!("in the run without faults, {reason}{notes}")
}
