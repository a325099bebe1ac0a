//! `--check-determinism`: runs the same seed in a second process and compares the event traces. Any
//! difference is a simulator error.

use std::cell::LazyCell;
use std::fs::File;
use std::io::{self, BufRead, BufReader};
use std::os::fd::AsRawFd;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};

use squall_record::{Replay, RunRecord, Summary};

use crate::args::{RunArgs, child_options};
use crate::exit::{CommandExit, CommandResult, print_stderr, simulator_error};
use crate::files;

/// Runs the scenario twice and compares the traces: once in this process by calling `run_once` with
/// a trace path, and once in a second process. Before it writes files, which that process could see,
/// `run_once` must call its second argument to wait for it.
pub(crate) fn run(
    args: &RunArgs,
    replay: &Replay,
    run_once: impl FnOnce(PathBuf, &mut dyn FnMut()) -> Result<RunRecord, CommandExit>,
) -> CommandResult {
    // Unnamed files are removed even if this process is killed.
    let first_file = tempfile::tempfile().map_err(simulator_error)?;
    let second_file = tempfile::tempfile().map_err(simulator_error)?;
    let path = |file: &File| PathBuf::from(format!("/proc/self/fd/{}", file.as_raw_fd()));
    let (first_trace, second_trace) = (path(&first_file), path(&second_file));
    // Run both concurrently.
    let child = start(args, replay, &second_file).map_err(simulator_error)?;
    let output = LazyCell::new(|| child.wait_with_output().map_err(|error| error.to_string()));
    let first = run_once(first_trace.clone(), &mut || _ = LazyCell::force(&output));
    let output = LazyCell::force(&output).clone();
    if let Some(file) = &args.trace {
        files::write(file, |out| io::copy(&mut &first_file, out).map(drop))?;
    }
    let (first, output) = (first?.summary, output.map_err(simulator_error)?);
    let Ok(mut second) = serde_json::from_slice::<Summary>(&output.stdout) else {
        print_stderr(format_args!(
            "error: the second process has no result ({}): {}",
            output.status,
            String::from_utf8_lossy(&output.stderr)
        ));
        return Err(CommandExit::SimulatorError);
    };
    let open = |path: &PathBuf| File::open(path).map(BufReader::new).map_err(simulator_error);
    let difference = first_difference(open(&first_trace)?, open(&second_trace)?);
    if let Some(difference) = difference.map_err(simulator_error)? {
        print_stderr(difference);
        return Err(CommandExit::SimulatorError);
    }
    let (events, trace) = (first.events, &first.trace_hash);
    // Only the measurements of real time may differ.
    second.wall_ms = first.wall_ms;
    second.computation_notes.clone_from(&first.computation_notes);
    if first != second {
        print_stderr(format_args!(
            "error: the same {events} events, but not the same result (traces {trace} and {})",
            second.trace_hash
        ));
        return Err(CommandExit::SimulatorError);
    }
    print_stderr(format_args!("deterministic: {events} events, trace {trace}"));
    Ok(first.verdict.into())
}

fn start(args: &RunArgs, replay: &Replay, trace: &File) -> io::Result<Child> {
    Command::new(std::env::current_exe()?)
        .arg("run")
        .arg(&args.run.file.path)
        .args(child_options(&replay.invocation, &replay.selection, replay.seed))
        .args(["--parent", &std::process::id().to_string()])
        // The child gets the trace file as its stdin, which it does not otherwise use.
        .args(["--format", "json", "--trace", "/proc/self/fd/0"])
        .stdin(trace.try_clone()?)
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
}

/// Describes the first line at which two traces differ.
fn first_difference(
    mut first: impl BufRead,
    mut second: impl BufRead,
) -> io::Result<Option<String>> {
    for number in 1_u64.. {
        let (mut a, mut b) = (Vec::new(), Vec::new());
        first.read_until(b'\n', &mut a)?;
        second.read_until(b'\n', &mut b)?;
        if a != b {
            let (a, b) = (String::from_utf8_lossy(&a), String::from_utf8_lossy(&b));
            return Ok(Some(describe(number, a.trim_end(), b.trim_end())));
        }
        if a.is_empty() {
            break;
        }
    }
    Ok(None)
}

/// Formats a difference. Each trace line starts with the virtual time in milliseconds and the host.
fn describe(number: u64, first: &str, second: &str) -> String {
    let location = |line: &str| {
        let mut words = line.split_whitespace();
        Some(format!("at {} ms on {}", words.next()?, words.next()?))
    };
    let location = location(first).or_else(|| location(second));
    let location = location.unwrap_or_else(|| "at the end".to_owned());
    let [first, second] = [first, second].map(|line| match line {
        "" => "(the end)",
        line => line,
    });
    format!(
        "error: the two runs differ at event {number}, {location}\n  first:  {first}\n  second: {second}"
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn difference(first: &str, second: &str) -> Option<String> {
        first_difference(first.as_bytes(), second.as_bytes()).unwrap()
    }

    #[test]
    fn first_difference_between_traces_is_reported_with_its_time_and_host() {
        let same = "0.000001 a run x\n";
        assert_eq!(difference(same, same), None);
        assert_eq!(difference("", ""), None);
        let text = difference(
            &format!("{same}1.500000 nginx send y\n3.0 c run z\n"),
            &format!("{same}1.500000 nginx lost y\n"),
        )
        .unwrap();
        assert!(text.contains("differ at event 2, at 1.500000 ms on nginx"), "{text}");
        assert!(
            text.contains("first:  1.500000 nginx send y\n  second: 1.500000 nginx lost y"),
            "{text}"
        );
    }

    #[test]
    fn trace_that_ends_early_is_reported_as_different() {
        let text = difference("0.1 a run x\n0.2 b run y\n", "0.1 a run x\n").unwrap();
        assert!(text.contains("event 2, at 0.2 ms on b"), "{text}");
        assert!(text.contains("second: (the end)"), "{text}");
    }
}
