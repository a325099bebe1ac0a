//! Runs the commands of a user-defined fault: an `exec` step with `affects`.
//!
//! Other faults may make such a command fail, so its exit status is not a property. A fault that
//! was injected and cannot be undone makes the run inconclusive.

use std::time::Duration;

use squall_scenario::file::ExecStep;
use squall_scenario::units::text::duration;
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep, sleep_until};

use super::{CommandRunner, Incomplete, RETRY_INTERVAL, cannot_run};
use crate::platform::CommandError;
use crate::runner::requests::ActionWaiter;
use crate::runner::roles;

/// Time limit for the command, and for all attempts to undo it.
const TIMEOUT: Duration = Duration::from_secs(60);

impl CommandRunner<'_> {
    /// Runs the command, and its `undo` command when `undo` is signalled. The signal's waiter is held
    /// until that command has ended.
    pub(in crate::runner) async fn run_fault(
        &self,
        exec: ExecStep,
        undo: oneshot::Receiver<Option<ActionWaiter>>,
    ) {
        // Resolve roles once, so that both commands get the same containers. The fault injector
        // reports a role that does not resolve.
        let resolve = |name: &str| roles::resolve_name(name, self.runner).ok();
        let affected = exec.affects.as_ref().and_then(|name| resolve(name));
        let (Some(host), Some(affected)) = (resolve(&exec.target), affected) else {
            return;
        };
        let label = exec.label();
        let in_shell = |name: String, command: &[String]| ExecStep {
            name: Some(name),
            affects: exec.affects.clone(),
            ..ExecStep::new(host.clone().into(), with_target(command, &affected))
        };
        let run = in_shell(label.to_owned(), &exec.command);
        let result = self.succeed(&run, Instant::now() + TIMEOUT).await;
        match &result {
            Ok(()) => {}
            Err(Unsuccessful::Invalid(reason)) => return self.give_up(&exec, reason.clone()),
            Err(Unsuccessful::NotStarted(reason) | Unsuccessful::Failed(reason)) => {
                let note = format!("the fault on {affected} may have had no effect: {reason}");
                self.runner.journal.add_note(note);
            }
        }
        let has_run = !matches!(result, Err(Unsuccessful::NotStarted(_)));
        if has_run && !exec.undo.is_empty() {
            let command = in_shell(format!("undo {label}"), &exec.undo);
            let _waiter = undo.await;
            self.undo_fault(&command, result.is_ok()).await;
        }
    }

    /// Retries the command until it succeeds. If the fault's own command failed, there may be
    /// nothing to undo, so any exit status is accepted.
    async fn undo_fault(&self, undo: &ExecStep, was_injected: bool) {
        let deadline = Instant::now() + TIMEOUT;
        loop {
            match self.succeed(undo, deadline).await {
                Ok(()) => return,
                Err(Unsuccessful::Invalid(reason)) => return self.give_up(undo, reason),
                Err(Unsuccessful::Failed(_)) if !was_injected => return,
                Err(Unsuccessful::NotStarted(reason) | Unsuccessful::Failed(reason)) => {
                    if Instant::now() + RETRY_INTERVAL >= deadline {
                        let reason = format!("no success within {}: {reason}", duration(TIMEOUT));
                        return self.give_up(undo, reason);
                    }
                }
            }
            sleep(RETRY_INTERVAL).await;
        }
    }

    async fn succeed(&self, exec: &ExecStep, deadline: Instant) -> Result<(), Unsuccessful> {
        let label = exec.label();
        match self.execute(exec, sleep_until(deadline)).await {
            Ok(completed) => {
                let status = completed.output.status;
                let reason = format!("`{label}` exited with status {status}");
                match status {
                    0 => Ok(()),
                    // The shell could not find or execute a program.
                    126 | 127 => Err(Unsuccessful::Invalid(reason)),
                    _ => Err(Unsuccessful::Failed(reason)),
                }
            }
            Err(Incomplete::TimedOut) => Err(Unsuccessful::Failed(format!("`{label}` timed out"))),
            Err(Incomplete::Platform(error)) => {
                let reason = cannot_run(exec, &error);
                Err(match error {
                    CommandError::NotRunning => Unsuccessful::NotStarted(reason),
                    CommandError::ContainerStopped => Unsuccessful::Failed(reason),
                    CommandError::CannotStart(_) => Unsuccessful::Invalid(reason),
                })
            }
        }
    }
}

/// The reason why a command did not exit with 0.
enum Unsuccessful {
    /// Its container is not running.
    NotStarted(String),
    /// It may have had an effect.
    Failed(String),
    /// It can never succeed.
    Invalid(String),
}

/// Returns a shell command that runs `command` with `SQUALL_TARGET` set.
fn with_target(command: &[String], target: &str) -> Vec<String> {
    let quote = |word: &str| format!("'{}'", word.replace('\'', r"'\''"));
    let script = match command {
        [shell, flag, script] if shell == "sh" && flag == "-c" => script.clone(),
        words => Vec::from_iter(words.iter().map(|word| quote(word))).join(" "),
    };
    let script = format!("export SQUALL_TARGET={}; {script}", quote(target));
    vec!["sh".to_owned(), "-c".to_owned(), script]
}
