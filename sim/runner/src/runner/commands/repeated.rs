//! Commands with `every`. Such a command is load: it may fail after a fault, and must work again after healing.

use std::time::Duration;

use squall_record::{PropertyExample, PropertyKind, Symptom, micros};
use squall_scenario::file::{ExecStep, REPEATED_SUCCESSES_MAX, REPEATED_TIMEOUT};
use squall_scenario::units::text::duration;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, sleep_until, timeout};

use super::{CommandRunner, Evidence, Incomplete, RETRY_INTERVAL, cannot_run};
use crate::platform::CommandError;

/// The longest pause between two attempts after healing. An attempt can be a whole test suite, but it may also
/// replace only one stale connection of a pool.
const RETRY_INTERVAL_MAX: Duration = Duration::from_secs(4);

/// The number of consecutive successes that show a recovery. A single one could be that of the one replica or
/// connection that works.
const SUCCESSES_MIN: u32 = 3;

/// The repeated commands of a run.
#[derive(Default)]
pub(super) struct Repetitions {
    /// The commands that have started.
    commands: Vec<ExecStep>,
    /// The number of commands that are being repeated.
    active: u32,
    is_stopping: bool,
}

/// The result of one execution.
enum Attempt {
    Passed,
    /// It is not recorded, because a fault may have caused it.
    Excused(Box<Failure>),
    /// It is recorded as a violation or, after a timeout, as inconclusive.
    Failed(Box<Failure>),
    /// It could not run, which makes the run inconclusive.
    Incomplete,
}

/// The description of a failed execution, and its evidence if it has exited and is not recorded.
type Failure = (String, Option<Evidence>);

impl CommandRunner<'_> {
    /// Runs a command with `pause` between its executions, until [`Self::stop_repeating`].
    pub(super) async fn repeat(&self, exec: ExecStep, pause: Duration) {
        self.repetitions.send_modify(|state| {
            let is_same = |other: &ExecStep| {
                other.target.value == exec.target.value
                    && other.command == exec.command
                    && other.property_name() == exec.property_name()
            };
            state.commands.retain(|other| !is_same(other));
            state.commands.push(exec.clone());
            state.active += 1;
        });

        loop {
            let goes_on =
                matches!(self.attempt(&exec).await, Attempt::Passed | Attempt::Excused(_));
            let stopped = wait_for(&self.repetitions, |state| state.is_stopping);
            if !goes_on || timeout(pause, stopped).await.is_ok() {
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

    /// Runs each repeated command again, if a fault has been injected and healed.
    pub(in crate::runner) async fn confirm_recovery(&self, within: Duration) {
        if !self.has_faults() {
            return;
        }
        let commands = self.repetitions.borrow().commands.clone();
        for exec in commands {
            let Some(result) = self.wait_for_successes(&exec, within).await else { continue };
            if result.is_err() {
                // The ending of the run need not wait for it again.
                self.repetitions.send_modify(|state| state.commands.retain(|it| *it != exec));
            }
            self.record_recovery(&exec, within, result);
        }
    }

    /// Repeats a command until it has enough consecutive successes. Fails if it still fails after `within`, and
    /// returns `None` if it cannot run.
    async fn wait_for_successes(
        &self,
        exec: &ExecStep,
        within: Duration,
    ) -> Option<Result<(), Box<Failure>>> {
        // The command may be rate-limited.
        let pause = exec.every.map_or(RETRY_INTERVAL, |every| every.0.max(RETRY_INTERVAL));
        sleep(pause).await;

        let deadline = Instant::now() + within;
        let (mut successes, mut required) = (0, SUCCESSES_MIN);
        let mut backoff = RETRY_INTERVAL;
        loop {
            match self.attempt(exec).await {
                Attempt::Incomplete => return None,
                Attempt::Passed if successes + 1 == required => return Some(Ok(())),
                Attempt::Passed => {
                    successes += 1;
                    sleep(pause).await;
                }
                Attempt::Excused(failure) | Attempt::Failed(failure) => {
                    if Instant::now() >= deadline {
                        return Some(Err(failure));
                    }
                    if successes > 0 || required == SUCCESSES_MIN {
                        // Otherwise retrying could end in a lucky streak.
                        required = REPEATED_SUCCESSES_MAX.min(2 * required);
                    }
                    successes = 0;
                    sleep_until(deadline.min(Instant::now() + backoff)).await;
                    backoff = (2 * backoff).min(RETRY_INTERVAL_MAX);
                }
            }
        }
    }

    /// Executes a command once, and records its result unless a fault excuses it.
    async fn attempt(&self, exec: &ExecStep) -> Attempt {
        let limit = exec.within.map_or(REPEATED_TIMEOUT, |time| time.0);
        let result = self.execute(exec, sleep(limit)).await;
        let follows_fault = self.has_faults();
        let is_excused = follows_fault && !exec.tolerates_faults;
        let excuse = |detail, evidence| Attempt::Excused(Box::new((detail, evidence)));

        match result {
            Ok(completed) => {
                let Some(name) = self.enabled_property(exec) else { return Attempt::Passed };
                let (holds, detail, evidence) = self.check(completed, exec.status, None);
                // A command can exit with 0 although a test failed.
                let has_passed = holds && evidence.report.failed().next().is_none();
                if !has_passed && is_excused {
                    return excuse(detail, Some(evidence));
                }
                let failure = (!has_passed).then(|| Box::new((detail.clone(), None)));
                self.record(&name, PropertyKind::Command, (holds, detail, evidence));
                failure.map_or(Attempt::Passed, Attempt::Failed)
            }
            // The fault has stopped the command's own container, which says nothing about the system.
            Err(Incomplete::Platform(
                error @ (CommandError::NotRunning | CommandError::ContainerStopped),
            )) if follows_fault => excuse(cannot_run(exec, &error), None),
            Err(Incomplete::Platform(error)) => {
                self.give_up(exec, cannot_run(exec, &error));
                Attempt::Incomplete
            }
            Err(Incomplete::TimedOut) => {
                let detail = format!("still running after {}", duration(limit));
                if is_excused {
                    return excuse(detail, None);
                }
                self.give_up(exec, format!("{detail}; raise `within`"));
                Attempt::Failed(Box::new((detail, None)))
            }
        }
    }

    /// Records a check of its own, so that accepting the failures during a fault does not accept this one.
    fn record_recovery(&self, exec: &ExecStep, within: Duration, result: Result<(), Box<Failure>>) {
        let Some(name) = self.enabled_property(exec) else { return };
        let name = format!("{name} after healing");
        let holds = result.is_ok();
        let (detail, evidence) = result.err().map_or_default(|failure| {
            (format!("still fails after {}: {}", duration(within), failure.0), failure.1)
        });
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
        state.evaluate(holds, detail, example, Some(Symptom::default()));
    }
}

async fn wait_for(state: &watch::Sender<Repetitions>, is_done: impl FnMut(&Repetitions) -> bool) {
    // The sender outlives this future.
    drop(state.subscribe().wait_for(is_done).await);
}
