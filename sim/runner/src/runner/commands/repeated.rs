//! Commands with `every`. Such a command is load: it may fail from a fault until its first success after healing.

use std::time::Duration;

use squall_record::{PropertyExample, PropertyKind, Symptom, micros};
use squall_scenario::file::{ExecStep, REPEATED_TIMEOUT};
use squall_scenario::units::text::duration;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};

use super::{CommandRunner, Evidence, Incomplete, RETRY_INTERVAL, cannot_run};
use crate::platform::CommandError;

/// The longest pause between two attempts after healing. An attempt can be a whole test suite.
const RETRY_INTERVAL_MAX: Duration = Duration::from_secs(16);

/// The repeated commands of a run.
#[derive(Default)]
pub(super) struct Repetitions {
    /// The commands that have started, each with the time since which it has worked.
    commands: Vec<(ExecStep, u64)>,
    /// The number of commands that are being repeated.
    active: u32,
    is_stopping: bool,
}

/// The result of one execution.
enum Attempt {
    Passed,
    /// It is not recorded, because a fault may have caused it.
    Excused(Failure),
    /// It has decided the result of the command.
    Final,
}

/// The description of a failed execution, and its evidence if it has exited.
type Failure = (String, Option<Evidence>);

impl CommandRunner<'_> {
    /// Runs a command with `pause` between its executions, until [`Self::stop_repeating`].
    pub(super) async fn repeat(&self, exec: ExecStep, pause: Duration) {
        let mut index = 0;
        self.repetitions.send_modify(|state| {
            let is_same = |(other, _): &(ExecStep, _)| {
                other.target.value == exec.target.value && other.command == exec.command
            };
            index = state.commands.iter().position(is_same).unwrap_or(state.commands.len());
            match state.commands.get_mut(index) {
                Some((known, _)) => known.clone_from(&exec),
                None => state.commands.push((exec.clone(), 0)),
            }
            state.active += 1;
        });

        loop {
            let attempt = self.attempt(index, !exec.tolerates_faults).await;
            let stopped = wait_for(&self.repetitions, |state| state.is_stopping);
            if matches!(attempt, Attempt::Final) || timeout(pause, stopped).await.is_ok() {
                break;
            }
        }
        self.repetitions.send_modify(|state| state.active -= 1);
    }

    /// Returns true if any command has been repeated.
    pub(in crate::runner) fn has_repeated(&self) -> bool {
        !self.repetitions.borrow().commands.is_empty()
    }

    /// Starts no further execution, and waits for those that are running.
    pub(in crate::runner) async fn stop_repeating(&self) {
        self.repetitions.send_modify(|state| state.is_stopping = true);
        wait_for(&self.repetitions, |state| state.active == 0).await;
        self.repetitions.send_modify(|state| state.is_stopping = false);
    }

    /// Runs each repeated command again, after healing. If a fault has occurred since it last did so, the command
    /// is retried for `within`.
    pub(in crate::runner) async fn confirm_recovery(&self, within: Duration) {
        let count = self.repetitions.borrow().commands.len();
        for index in 0..count {
            let deadline = Instant::now() + within;
            let mut pause = RETRY_INTERVAL;
            while let Attempt::Excused(failure) = self.attempt(index, true).await {
                let left = deadline.saturating_duration_since(Instant::now());
                if left.is_zero() {
                    self.record_no_recovery(index, within, failure);
                    break;
                }
                sleep(pause.min(left)).await;
                pause = (2 * pause).min(RETRY_INTERVAL_MAX);
            }
            let now_us = micros(self.runner.platform.now());
            self.repetitions.send_modify(|state| state.commands[index].1 = now_us);
        }
    }

    /// Executes a command once, and records its result unless it `may_fail` and follows a fault.
    async fn attempt(&self, index: usize, may_fail: bool) -> Attempt {
        let (exec, works_since_us) = self.repetitions.borrow().commands[index].clone();
        let limit = exec.within.map_or(REPEATED_TIMEOUT, |time| time.0);
        let result = self.execute(&exec, sleep(limit)).await;
        let follows_fault = self.runner.journal.with(|events, _| {
            events.iter().any(|event| event.at_us >= works_since_us && event.is_disruptive())
        });
        let is_excused = may_fail && follows_fault;

        let reason = match result {
            Ok(completed) => {
                let Some(name) = self.enabled_property(&exec) else { return Attempt::Passed };
                let (holds, detail, evidence) = self.check(completed, exec.status, None);
                // A command can exit with 0 although a test failed.
                let has_passed = holds && evidence.report.failed().next().is_none();
                if !has_passed && is_excused {
                    return Attempt::Excused((detail, Some(evidence)));
                }
                self.record(&name, PropertyKind::Command, (holds, detail, evidence));
                return if has_passed { Attempt::Passed } else { Attempt::Final };
            }
            // The fault has stopped the command's own container, which says nothing about the system.
            Err(Incomplete::Platform(
                error @ (CommandError::NotRunning | CommandError::ContainerStopped),
            )) if follows_fault => return Attempt::Excused((cannot_run(&exec, &error), None)),
            Err(Incomplete::Platform(error)) => cannot_run(&exec, &error),
            Err(Incomplete::TimedOut) if is_excused => {
                return Attempt::Excused((
                    format!("still running after {}", duration(limit)),
                    None,
                ));
            }
            Err(Incomplete::TimedOut) => {
                format!("still running after {}; raise `within`", duration(limit))
            }
        };
        self.give_up(&exec, reason);
        Attempt::Final
    }

    fn record_no_recovery(&self, index: usize, within: Duration, (detail, evidence): Failure) {
        let exec = self.repetitions.borrow().commands[index].0.clone();
        let Some(name) = self.enabled_property(&exec) else { return };
        let detail = format!("still fails {} after healing: {detail}", duration(within));
        if let Some(evidence) = evidence {
            return self.record(&name, PropertyKind::Command, (false, detail, evidence));
        }

        let example = PropertyExample {
            at_us: micros(self.runner.platform.now()),
            container: exec.target.value.as_str().into(),
            details: Default::default(),
            exit_status: None,
        };
        let properties = &mut self.runner.journal.reports().properties;
        let state = properties.entry(&name, PropertyKind::Command);
        state.evaluate(false, detail, example, Some(Symptom::default()));
    }
}

async fn wait_for(state: &watch::Sender<Repetitions>, is_done: impl FnMut(&Repetitions) -> bool) {
    // The sender outlives this future.
    drop(state.subscribe().wait_for(is_done).await);
}
