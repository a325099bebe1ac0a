//! The output of a failed test: the brief report of `squall run`, the faults as Rust code, and the
//! replay command.

use std::path::PathBuf;
use std::{fmt, io};

use squall_host::Diagnostics;
pub use squall_record::TestReplay as Replay;
use squall_record::calls::CallFault;
use squall_record::untrusted::one_line;
use squall_record::{Implementation, Origin, PlatformKind, RunRecord, Verdict};
use squall_report::replay::short_hash;
use squall_report::text::{TextReport, Verbosity};
use squall_testbed::Frontend;

use crate::images::Stderr;
use crate::{Fault, Operation, output, real};

/// The maximum number of operations that a failure lists.
const OPERATIONS_MAX: usize = 6;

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
    /// The real platform supports none of the faults that the seeds generated. A property test skips such a case.
    #[error("this platform supports none of the generated faults")]
    NoSupportedFault,
    /// The run for one seed failed.
    #[error("{0}")]
    Seed(Box<Failed>),
}

/// A failed run. Its `Display` output is the run report, ending with the replay command.
#[derive(Debug)]
pub struct Failed {
    /// The name of the test.
    pub test: String,
    /// The seed of the run.
    pub seed: u64,
    /// The run record, or the error that prevented one, such as a panic in the simulator.
    pub cause: Result<RunRecord, String>,
    /// How the run's result differs from the scenario file's `expected` result, if the file
    /// specifies one.
    pub(crate) mismatch: Option<String>,
    /// The faults of the run, excluding the steps of a scenario file. In a property test,
    /// and in the output of [`crate::Test::run`], this is reduced to the faults needed for the
    /// failure. With a test template, generated faults are only in the record.
    pub faults: Vec<Fault>,
    /// The operations of [`crate::Test::operations`], reduced like the faults.
    pub operations: Option<Vec<Operation>>,
    /// Whether shrinking has changed the seed.
    pub(crate) has_other_seed: bool,
    /// The fault that `faults` describes, with [`crate::Test::each_call`].
    pub(crate) call: Option<CallFault>,
    /// The command that replays the run.
    pub replay: Replay,
    /// The HTML report, if it could be written. The record is next to it, with the extension `json`.
    pub report: Option<PathBuf>,
    /// The file of the finding, if the test has no code that a scenario file would lack.
    pub finding: Option<PathBuf>,
    /// The file in which a property test has saved the case.
    pub saved_case: Option<PathBuf>,
}

/// Returns the command for the current thread's test, with one seed or (`None`) all seeds. With a trace
/// hash, the command checks that it reproduces that trace.
pub(crate) fn replay(seed: Option<u64>, trace_hash: Option<&str>) -> Replay {
    let platform = real::selected();
    let trace = trace_hash.filter(|_| platform.is_none()).and_then(short_hash).map(str::to_owned);
    let package = std::env::var("CARGO_PKG_NAME").ok();
    Replay { package, test: output::test_name(), platform, seed, trace }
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
    /// Returns true if the run needed something that Squall does not support.
    #[cfg(feature = "proptest")]
    pub(crate) fn is_unsupported(&self) -> bool {
        self.cause.as_ref().is_ok_and(|record| !record.summary.unsupported.is_empty())
    }

    pub(crate) fn is_simulated(&self) -> bool {
        !self.cause.as_ref().is_ok_and(|it| it.summary.platform != PlatformKind::Simulation)
    }

    /// Prints the failure before it is shrunk, also if the test harness captures the output.
    pub(crate) fn print_summary(&self) {
        let reason =
            self.cause.as_ref().map_or_else(|it| Some(it.clone()), |it| it.summary.reason());
        let reason = one_line(&reason.or(self.mismatch.clone()).unwrap_or_default(), 200);
        let is_inconclusive =
            self.cause.as_ref().is_ok_and(|it| it.summary.verdict == Verdict::Inconclusive);
        let result = if is_inconclusive { "is inconclusive" } else { "fails" };
        Stderr.print(&format!("{}: seed {} {result}: {reason}; shrinking", self.test, self.seed));
    }

    /// Renders the report as `squall run` prints it.
    fn text(&self) -> io::Result<Vec<u8>> {
        let mut text = TextReport::with_layout(Vec::new(), Verbosity::Normal, usize::MAX);
        match &self.cause {
            Ok(record) => {
                // The last line has the command of the test.
                let origin = Origin { replay: None, ..record.origin.clone() };
                text.record(&RunRecord { origin, ..record.clone() })?;
                for service in emulators_with_unsupported_features(record) {
                    let code = format!("test.use_implementation({service:?}, \"image\");");
                    text.note("to run the real server", &format!("{code} // or \"installed\""))?;
                }
            }
            Err(error) => {
                text.head(&self.test, None, self.seed)?;
                text.note("no result", error)?;
            }
        }

        if let Some(mismatch) = &self.mismatch {
            text.note("scenario file", mismatch)?;
        }
        if !self.faults.is_empty() {
            let faults = self.faults.iter();
            let mut code = Vec::from_iter(faults.map(|fault| format!("test.fault({fault});")));
            code.extend(self.has_other_seed.then(|| format!("test.seeds({});", self.seed)));
            // The trailing newline puts even a single fault on its own line, for copying.
            text.note("faults", &(code.join("\n") + "\n"))?;
        }

        match self.operations.as_deref() {
            None => {}
            Some([]) => text.note("operations", "test.operations([]);")?,
            Some(all) if all.len() > OPERATIONS_MAX => {
                text.note("operations", &all.len().to_string())?
            }
            Some(all) => {
                let code = all.iter().map(|it| format!("test.operations([{it}]);\n"));
                text.note("operations", &String::from_iter(code))?;
            }
        }

        if let Some(path) = &self.report {
            text.note("report", &path.display().to_string())?;
        }
        if let Some(path) = &self.finding {
            text.note("finding", &path.display().to_string())?;
        }
        if let Some(path) = &self.saved_case {
            text.note("case", &path.display().to_string())?;
        }
        text.note("replay", &self.replay.to_string())?;
        Ok(text.into_inner())
    }
}

/// Returns the emulated services that reported an unsupported feature.
fn emulators_with_unsupported_features(record: &RunRecord) -> impl Iterator<Item = &str> {
    let emulated =
        record.origin.containers.iter().filter(|it| it.implementation == Implementation::Emulator);
    let names = emulated.map(|it| it.name.as_str());
    names.filter(|name| record.summary.unsupported.iter().any(|it| it.contains(name)))
}
