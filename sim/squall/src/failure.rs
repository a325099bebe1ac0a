//! What is printed when a test fails: the report of the run, which ends with what a person needs: what does not
//! hold, the faults as code, and the command that plays the same again.

use std::{fmt, io};

use squall_host::Diagnostics;
use squall_record::{RunRecord, Verdict};
use squall_report::text::TextReport;

use crate::Fault;
use crate::seeds::ONE;

/// Why a test failed. Shown, it is all that its author needs.
#[derive(Debug, thiserror::Error)]
pub enum Failure {
    /// The test contradicts itself, or the files that it names; nothing has run.
    #[error("this test cannot be run\n{0}")]
    Input(#[from] Diagnostics),
    /// The simulator does not work with this build's dependencies. Nothing has run.
    #[error("{0}")]
    Simulator(#[from] squall_engine::TestbedFailure),
    /// A run failed.
    #[error("{0}")]
    Seed(Box<Failed>),
}

/// A run that failed. Shown, it ends with how to play it again.
#[derive(Debug)]
pub struct Failed {
    /// The name of the test.
    pub test: String,
    pub(crate) about: Option<String>,
    /// Its seed.
    pub seed: u64,
    /// The record of the run; or why there is none, as a panic in a service.
    pub cause: Result<RunRecord, String>,
    /// How it ends in another way than its scenario file says, if that names an end.
    pub(crate) declared: Option<String>,
    /// What broke in it, but for the steps of a scenario file. After proptest's shrinking, and in what
    /// [`crate::Test::run`] prints: the fewest with which it fails.
    pub faults: Vec<Fault>,
    /// The command that plays the same again.
    pub replay: Replay,
}

/// A command that plays a run again.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Replay(String);

impl Replay {
    /// For this seed, or for all seeds, of the test that this thread runs.
    pub(crate) fn here(seed: Option<u64>) -> Self {
        // cargo tells a test its package, and libtest gives each test a thread with its name. One
        // test alone may run on the main thread.
        let package = std::env::var("CARGO_PKG_NAME").ok();
        let thread = std::thread::current();
        Self::of(seed, package.as_deref(), thread.name())
    }

    fn of(seed: Option<u64>, package: Option<&str>, thread: Option<&str>) -> Self {
        let seed = seed.map(|seed| format!("{ONE}={seed} "));
        let package = package.map(|name| format!(" -p {name}"));
        let test = thread.filter(|name| *name != "main");
        let test = test.map(|name| format!(" -- --exact {name}"));
        let [seed, package, test] = [seed, package, test].map(Option::unwrap_or_default);
        Self(format!("{seed}cargo test{package}{test}"))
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
        // A panic's text has no colours.
        write!(f, "{}", anstream::adapter::strip_str(text.trim_end()))
    }
}

impl Failed {
    /// The report of the run, as `squall run` prints it.
    fn text(&self) -> io::Result<Vec<u8>> {
        let mut text = TextReport::new(Vec::new());
        text.head(&self.test, self.about.as_deref(), self.seed)?;
        match &self.cause {
            Ok(record) => {
                for view in record.views() {
                    text.phase(&view)?;
                }
                let summary = &record.summary;
                text.summary(record)?;
                if summary.verdict == Verdict::Unknown && summary.invariants.is_empty() {
                    let help = "say what must hold with `phase`, `invariant` or `check`";
                    text.note("help", help)?;
                }
            }
            Err(error) => text.note("no result", error)?,
        }
        if let Some(declared) = &self.declared {
            text.note("its file says", declared)?;
        }
        if !self.faults.is_empty() {
            let faults = self.faults.iter();
            let code: Vec<String> = faults.map(|fault| format!("test.fault({fault});")).collect();
            // Below their name, also when it is one: to be copied.
            text.note("faults", &(code.join("\n") + "\n"))?;
        }
        text.note("replay", &self.replay.0)?;
        Ok(text.into_inner())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_replay_names_seed_package_and_test_as_far_as_they_are_known() {
        for (package, thread, command) in [
            (Some("shop"), Some("a::b"), "SQUALL_SEED=7 cargo test -p shop -- --exact a::b"),
            (Some("shop"), Some("main"), "SQUALL_SEED=7 cargo test -p shop"),
            (None, None, "SQUALL_SEED=7 cargo test"),
        ] {
            assert_eq!(Replay::of(Some(7), package, thread).to_string(), command);
        }
    }
}
