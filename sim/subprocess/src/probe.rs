//! Determines whether a program is available, without mistaking a timeout or a crash for absence.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use crate::{Subprocess, SubprocessError, installation};

/// Long enough for a heavily loaded machine.
const TIMEOUT: Duration = Duration::from_secs(60);

/// The result of a command that tests for a feature, such as `docker version`.
#[derive(Debug)]
pub enum Probe {
    Available,
    /// The program does not exist.
    NotInstalled,
    /// The program exited with a failure status.
    Failed(SubprocessError),
}

impl Probe {
    /// Runs `command` to completion.
    ///
    /// # Errors
    ///
    /// Fails if the result is unknown: the program exists, but it cannot be started, times out or is
    /// killed by a signal.
    pub fn run(command: &mut Command) -> Result<Self, SubprocessError> {
        Self::run_within(command, TIMEOUT)
    }

    fn run_within(command: &mut Command, timeout: Duration) -> Result<Self, SubprocessError> {
        let output = match Subprocess::spawn(command, "") {
            Ok(process) => process.wait(Some(timeout))?,
            // The error number is ambiguous: `ENOENT` can refer to an interpreter, and `EACCES` to a
            // directory in `PATH`.
            Err(_) if !exists(Path::new(command.get_program())) => return Ok(Self::NotInstalled),
            Err(error) => return Err(error),
        };
        let has_exited = output.status.code().is_some();
        match output.into_text() {
            Ok(_) => Ok(Self::Available),
            Err(error) if has_exited => Ok(Self::Failed(error)),
            Err(error) => Err(error),
        }
    }
}

fn exists(program: &Path) -> bool {
    if program.components().count() > 1 {
        program.exists()
    } else {
        installation::find(program).is_some()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::command;

    #[test]
    fn only_a_missing_program_is_not_installed() {
        let probe = |words: &[&str]| Probe::run(&mut command(words));
        assert!(matches!(probe(&["true"]), Ok(Probe::Available)));
        assert!(matches!(probe(&["false"]), Ok(Probe::Failed(_))));
        assert!(matches!(probe(&["no-such-program"]), Ok(Probe::NotInstalled)));
        assert!(matches!(probe(&["/no/such/program"]), Ok(Probe::NotInstalled)));
        assert!(probe(&["/dev/null"]).is_err());
        assert!(probe(&["sh", "-c", "kill -KILL $$"]).is_err());
        let slow = Probe::run_within(&mut command(&["sleep", "1000"]), Duration::from_millis(1));
        assert_eq!(slow.unwrap_err().reason, "timed out after 0 s");
    }
}
