//! The output of a failed test: the run report, followed by the failed checks, the faults as Rust
//! code, and the replay command.

use std::{fmt, io};

use squall_host::Diagnostics;
use squall_record::RunRecord;
use squall_report::replay::short_hash;
use squall_report::text::TextReport;

use crate::Fault;
use crate::seeds::{SEED, TRACE};

/// The reason that a test failed. Its `Display` output is a complete report.
#[derive(Debug, thiserror::Error)]
pub enum Failure {
    /// The test or one of its files is invalid, or discovery or the baseline run has no usable
    /// result. No seed has run.
    #[error("this test cannot be run\n{0}")]
    Input(#[from] Diagnostics),
    /// The simulator does not work with this build's dependencies. Nothing has run.
    #[error("{0}")]
    Simulator(#[from] squall_engine::SimulatorError),
    /// The run for one seed failed.
    #[error("{0}")]
    Seed(Box<Failed>),
}

/// A failed run. Its `Display` output is the run report, ending with the replay command.
#[derive(Debug)]
pub struct Failed {
    /// The name of the test.
    pub test: String,
    pub(crate) description: Option<String>,
    /// The seed of the run.
    pub seed: u64,
    /// The run record, or the error that prevented one, such as a panic in the simulator.
    pub cause: Result<RunRecord, String>,
    /// How the run's result differs from the scenario file's `expected` result, if the file
    /// specifies one.
    pub(crate) mismatch: Option<String>,
    /// The faults of the run, excluding the steps of a scenario file. After proptest's shrinking,
    /// and in the output of [`crate::Test::run`], this is reduced to the faults needed for the
    /// failure. With a test template, generated faults are only in the record.
    pub faults: Vec<Fault>,
    /// The command that replays the run.
    pub replay: Replay,
}

/// A shell command that replays a run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Replay(String);

impl Replay {
    /// Returns the command for the current thread's test, with one seed or (`None`) all seeds. With
    /// a trace hash, the command checks that it reproduces that trace.
    pub(crate) fn for_current_test(seed: Option<u64>, trace_hash: Option<&str>) -> Self {
        // Cargo sets the package name, and libtest names each test's thread after the test. A
        // single test may run on the main thread.
        let package = std::env::var("CARGO_PKG_NAME").ok();
        let thread = std::thread::current();
        Self::new(seed, trace_hash, package.as_deref(), thread.name())
    }

    fn new(
        seed: Option<u64>,
        trace_hash: Option<&str>,
        package: Option<&str>,
        thread: Option<&str>,
    ) -> Self {
        let seed = seed.map(|seed| format!("{SEED}={seed} "));
        let trace = trace_hash.and_then(short_hash).map(|digits| format!("{TRACE}={digits} "));
        let package = package.map(|name| format!(" -p {name}"));
        let test = thread.filter(|name| *name != "main");
        let test = test.map(|name| format!(" -- --exact {name}"));
        let [seed, trace, package, test] =
            [seed, trace, package, test].map(Option::unwrap_or_default);
        Self(format!("{seed}{trace}cargo test{package}{test}"))
    }
}

impl fmt::Display for Replay {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl fmt::Display for Failed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // Writing to memory cannot fail.
        let text = self.text().map_err(|_| fmt::Error)?;
        let text = String::from_utf8_lossy(&text);
        // Strip the colours, because this becomes a panic message.
        write!(f, "{}", anstream::adapter::strip_str(text.trim_end()))
    }
}

impl Failed {
    /// Renders the run report as `squall run` prints it.
    fn text(&self) -> io::Result<Vec<u8>> {
        let mut text = TextReport::new(Vec::new());
        text.head(&self.test, self.description.as_deref(), self.seed)?;
        match &self.cause {
            Ok(record) => {
                for view in record.views() {
                    text.phase(&view)?;
                }
                text.summary(record)?;
            }
            Err(error) => text.note("no result", error)?,
        }
        if let Some(mismatch) = &self.mismatch {
            text.note("scenario file", mismatch)?;
        }
        if !self.faults.is_empty() {
            let faults = self.faults.iter();
            let code: Vec<String> = faults.map(|fault| format!("test.fault({fault});")).collect();
            // The trailing newline puts even a single fault on its own line, for copying.
            text.note("faults", &(code.join("\n") + "\n"))?;
        }
        if let Ok(record) = &self.cause {
            text.nondeterminism(&record.summary.nondeterminism)?;
        }
        text.note("replay", &self.replay.0)?;
        Ok(text.into_inner())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn replay_command_includes_the_known_seed_package_and_test() {
        for (package, thread, command) in [
            (Some("shop"), Some("a::b"), "SQUALL_SEED=7 cargo test -p shop -- --exact a::b"),
            (Some("shop"), Some("main"), "SQUALL_SEED=7 cargo test -p shop"),
            (None, None, "SQUALL_SEED=7 cargo test"),
        ] {
            assert_eq!(Replay::new(Some(7), None, package, thread).to_string(), command);
        }
    }
}
