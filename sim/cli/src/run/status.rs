//! Shows the current phase on stderr during a long run: one line that is redrawn on a terminal,
//! periodic lines otherwise.
//!
//! A separate thread prints the status, because the simulation's thread only has virtual time.

use std::collections::VecDeque;
use std::io::{self, IsTerminal, Write};
use std::sync::Arc;
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, Sender};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use squall_check::verdict::Control;
use squall_host::Mutex;
use squall_record::untrusted::printable;
use squall_record::{Expectation, PhaseView, PlatformKind};
use squall_runner::ProgressListener;

use crate::exit::print_stderr;
use crate::output;

const REDRAW_EVERY: Duration = Duration::from_millis(500);

/// The initial interval between printed status lines. The interval grows during the run.
const PRINT_EVERY_MIN: Duration = Duration::from_secs(10);
const PRINT_EVERY_MAX: Duration = Duration::from_secs(60);

/// The status line of a run. It is shown from its creation until [`Self::finish`].
pub(crate) struct StatusLine {
    /// The thread and a channel whose closing ends it. `None` once finished.
    thread: Mutex<Option<(Sender<()>, JoinHandle<()>)>>,
    /// The current stage, and those that follow it.
    stages: Arc<Mutex<VecDeque<String>>>,
    /// The expectations that have failed so far.
    failures: Mutex<Vec<String>>,
}

impl StatusLine {
    /// Starts to show the status of a run with these phases.
    pub(crate) fn start(phases: Vec<String>, platform: PlatformKind) -> Self {
        let count = phases.len();
        let phases = (1_usize..).zip(phases);
        let mut stages = vec!["starting the system".to_owned()];
        stages.extend(phases.map(|(number, name)| format!("phase {number} of {count}: {name}")));
        stages.push("finishing".to_owned());
        stages.push("running a control".to_owned());
        // Real platforms print messages of their own, which a redrawn line would garble.
        let redraws = platform == PlatformKind::Simulation && io::stderr().is_terminal();

        let (sender, receiver) = mpsc::channel();
        let stages = Arc::new(Mutex::new(stages.into()));
        let shown = stages.clone();
        let thread = thread::Builder::new().spawn(move || show(&shown, &receiver, redraws));
        // The run does not depend on the status line.
        let thread = Mutex::new(thread.ok().map(|thread| (sender, thread)));
        Self { thread, stages, failures: Mutex::default() }
    }

    /// Stops the updates and erases the line.
    pub(crate) fn finish(&self) {
        let thread = self.thread.lock().take();
        if let Some((sender, thread)) = thread {
            drop(sender);
            drop(thread.join());
        }
    }

    /// Like [`Self::finish`], and returns the failed expectations and the stage of an interrupted run.
    pub(crate) fn interrupt(&self) -> String {
        self.finish();
        let failures = self.failures.lock().concat();
        format!("{failures}interrupted, without a verdict ({})", self.stages.lock()[0])
    }

    fn advance(&self) {
        let mut stages = self.stages.lock();
        if stages.len() > 1 {
            stages.pop_front();
        }
    }
}

impl ProgressListener for StatusLine {
    fn system_is_up(&self, _at: Duration) {
        self.advance();
    }

    fn control_started(&self, _control: Control) {
        self.advance();
    }

    fn phase_ended(&self, PhaseView { phase, .. }: PhaseView<'_>) {
        let failed = phase.expectations.iter().filter(|it| it.passed == Some(false));
        self.failures.lock().extend(failed.map(
            |Expectation { what, expected, actual, .. }| {
                printable(&format!("FAIL  {}: {what} is {actual}, expected {expected}", phase.name))
                    + "\n"
            },
        ));
        self.advance();
    }
}

/// Prints the current stage at regular intervals until the channel is closed.
fn show(stages: &Mutex<VecDeque<String>>, open: &Receiver<()>, redraws: bool) {
    let mut interval = if redraws { REDRAW_EVERY } else { PRINT_EVERY_MIN };
    // A failure to write to stderr cannot be reported.
    let redraw = |line: &str| drop(write!(io::stderr(), "\r\u{1b}[K{line}"));
    let started = Instant::now();
    while open.recv_timeout(interval) == Err(RecvTimeoutError::Timeout) {
        let line = format!("[{} s] {}", started.elapsed().as_secs(), stages.lock()[0]);
        let line: String = line.chars().take(output::width(io::stderr()) - 1).collect();
        if redraws {
            redraw(&line);
        } else {
            print_stderr(line);
            interval = PRINT_EVERY_MAX.min(interval * 2);
        }
    }
    if redraws {
        redraw("");
    }
}
