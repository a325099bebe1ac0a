//! Long computations: the time that a platform declares for them, and the reports of those that
//! took no virtual time.

pub(crate) mod meter;

use std::sync::Arc;
use std::time::Duration;

/// Returns the time for which a thread computes after it has written a log line.
pub type DeclaredTime = Arc<dyn Fn(&str) -> Duration + Send + Sync>;

#[derive(Clone)]
pub struct ComputationOptions {
    /// If set, the guest stops at every `write` and `writev`.
    pub declared: Option<DeclaredTime>,
    /// Receives each computation that is longer than the previous ones, repeatedly while it lasts.
    /// The calls depend on real CPU time, so they must not affect the simulation.
    pub report: Arc<dyn Fn(LongComputation) + Send + Sync>,
    /// The real CPU time from which a computation is reported.
    pub reported_min: Duration,
    /// The real CPU time without an intercepted syscall after which a loop is assumed to be endless.
    pub endless_min: Duration,
}

/// A computation that used far more real CPU time than it was charged.
#[derive(Clone, Debug)]
pub struct LongComputation {
    pub program: String,
    pub cpu_time: Duration,
    /// The function, or the file and offset, at which the thread was last interrupted.
    pub place: Option<String>,
    pub kind: ComputationKind,
    /// Whether stdout or stderr is a pipe to another process. Declarations do not delay the program
    /// for the lines that it writes there.
    pub has_piped_output: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ComputationKind {
    /// Its process had just logged `line`, and computed for `time` before the next line.
    AfterLine {
        line: String,
        time: Duration,
    },
    /// The guest had not used the network, and the process had not slept.
    /// Holds the startup time charged so far.
    Startup(Duration),
    /// Its process had accepted a connection, and the guest supports `cpu_per_request`.
    Request,
    Other,
    /// It reached [`ComputationOptions::endless_min`]. The guest does not run any further.
    Endless,
}

impl Default for ComputationOptions {
    fn default() -> Self {
        Self {
            declared: None,
            report: Arc::new(drop),
            reported_min: Duration::from_millis(500),
            endless_min: Duration::from_secs(20),
        }
    }
}
