//! Exit statuses and error output.

use std::error::Error;
use std::fmt::Display;
use std::io::{self, Write};

use anstyle::{AnsiColor, Style};
use squall_host::Diagnostics;
use squall_host::launch::chain;
use squall_record::Verdict;
use squall_record::sweep::SweepVerdict;
use squall_record::untrusted::printable;
use squall_scenario::Secrets;
use squall_sweep::Stop;

/// The exit status of a command.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CommandExit {
    Passed = 0,
    /// An expectation or invariant failed.
    Failed = 1,
    Inconclusive = 2,
    /// A replay had another trace or verdict than the original run.
    NotReproduced = 3,
    /// Invalid arguments or input, or an output file that cannot be written.
    BadInput = 254,
    SimulatorError = 255,
}

/// The result of a command. If it is `Err`, the error has already been printed.
pub(crate) type CommandResult = Result<CommandExit, CommandExit>;

impl From<Verdict> for CommandExit {
    fn from(verdict: Verdict) -> Self {
        match verdict {
            Verdict::Passed => Self::Passed,
            Verdict::Failed => Self::Failed,
            Verdict::Inconclusive => Self::Inconclusive,
        }
    }
}

impl From<SweepVerdict> for CommandExit {
    fn from(verdict: SweepVerdict) -> Self {
        match verdict {
            SweepVerdict::Passed | SweepVerdict::NoEffect => Self::Passed,
            SweepVerdict::Failed => Self::Failed,
            SweepVerdict::Inconclusive => Self::Inconclusive,
            _ => Self::SimulatorError,
        }
    }
}

const ERROR: Style = AnsiColor::Red.on_default().bold();

/// Prints an error and its chain of sources to stderr.
pub(crate) fn print_error(error: &(dyn Error + 'static)) {
    let text = Secrets::default().masked(&chain(error));
    // A failure to write to stderr cannot be reported.
    drop(writeln!(anstream::stderr().lock(), "{ERROR}error{ERROR:#}: {text}"));
}

/// Prints all diagnostics for an invalid input.
pub(crate) fn reject_input(problems: impl Into<Diagnostics>) -> CommandExit {
    for problem in &problems.into().0 {
        print_error(problem);
    }
    CommandExit::BadInput
}

/// Prints a message about invalid arguments or input.
pub(crate) fn bad_input(message: impl Display) -> CommandExit {
    print_stderr(format_args!("error: {message}"));
    CommandExit::BadInput
}

/// Prints why the command has no result.
pub(crate) fn inconclusive(message: impl Display) -> CommandExit {
    print_stderr(message);
    CommandExit::Inconclusive
}

/// Prints why a search ended before it had a result.
pub(crate) fn stopped(stop: Stop) -> CommandExit {
    match stop {
        Stop::Time => inconclusive(stop),
        Stop::Interrupt => inconclusive("interrupted"),
        Stop::Error(_) => simulator_error(stop),
    }
}

/// Prints an error that prevents the command from starting.
pub(crate) fn setup_error(error: impl Into<Box<dyn Error>>) -> CommandExit {
    print_error(&*error.into());
    CommandExit::BadInput
}

pub(crate) fn simulator_error(error: impl Into<Box<dyn Error>>) -> CommandExit {
    print_error(&*error.into());
    CommandExit::SimulatorError
}

/// Prints a line to stderr, without control characters.
pub(crate) fn print_stderr(line: impl Display) {
    // A failure to write to stderr cannot be reported.
    drop(writeln!(anstream::stderr().lock(), "{}", printable(&line.to_string())));
}

/// Turns a failed write to stdout into an error, because the output is lost even if the run passed.
pub(crate) fn check_stdout(result: io::Result<()>) -> Result<(), CommandExit> {
    ignore_broken_pipe(result)
        .map_err(|error| bad_input(format_args!("cannot write to standard output: {error}")))
}

/// Ignores a broken pipe, as in `squall … | head`.
pub(crate) fn ignore_broken_pipe(result: io::Result<()>) -> io::Result<()> {
    match result {
        Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(()),
        result => result,
    }
}
