//! Simulator errors, and the panic hook that captures panics in simulated tasks and in assertions.

use std::cell::{Cell, RefCell};
use std::panic::{AssertUnwindSafe, catch_unwind};

use rustc_hash::{FxBuildHasher, FxHashSet};
use squall_host::Mutex;

use crate::{HostId, interpose};

/// An error in the simulator or its setup, not in the system under test. The run has no result.
/// Exit status 255.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("simulator error: {host} at {}.{:06} ms: {what}", .at_ns / 1_000_000, .at_ns % 1_000_000)]
pub struct SimulatorError {
    pub host: String,
    /// Virtual nanoseconds since the start of the run.
    pub at_ns: u64,
    pub what: String,
}

/// The path of this file. A panic located in the same directory is attributed to the engine,
/// whichever task was running.
const ENGINE: &str = file!();

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Panic {
    pub(crate) text: String,
    pub(crate) is_in_engine: bool,
}

impl Panic {
    /// Returns the error for a panic of `tracing` or `log`, whose global logger can be set once per process.
    pub(crate) fn describe_second_logger(&self) -> Option<String> {
        const MESSAGES: [&str; 2] =
            ["global default trace dispatcher has already been set", "SetLoggerError"];

        MESSAGES.iter().any(|it| self.text.contains(it)).then(|| {
            format!(
                "set the global logger a second time, because linked services and their restarts share one process\n  \
                 panicked: {}\n  \
                 help: call `init` in `main`, or use `try_init`; Squall records `tracing` events without it",
                self.text
            )
        })
    }
}

thread_local! {
    static PANICS: RefCell<Vec<Panic>> = const { RefCell::new(Vec::new()) };
    /// Hosts on which a panic ends only the task, not the run. Never iterated, so the order does
    /// not matter.
    static USER_HOSTS: RefCell<FxHashSet<HostId>> = const { RefCell::new(FxHashSet::with_hasher(FxBuildHasher)) };
    /// True while `catch_panic` is running a closure.
    static IS_CATCHING: Cell<bool> = const { Cell::new(false) };
}

/// Marks the calling program as user code. From now on a panic on its host ends only the panicking
/// task, as in production, and is written to the host's log.
pub fn contain_panics() {
    USER_HOSTS.with_borrow_mut(|hosts| hosts.insert(interpose::host()));
}

pub(crate) fn contains_panics(host: HostId) -> bool {
    USER_HOSTS.with_borrow(|hosts| hosts.contains(&host))
}

/// Runs `work`, which may panic (for example in `assert!`), and returns the panic's message and
/// location instead of printing them.
pub fn catch_panic<T>(work: impl FnOnce() -> T) -> Result<T, String> {
    install_panic_hook();
    IS_CATCHING.set(true);
    let result = catch_unwind(AssertUnwindSafe(work));
    IS_CATCHING.set(false);
    let mut panics = take_panics().into_iter();
    result.map_err(|_| panics.next().map_or_else(String::new, |panic| panic.text))
}

/// Installs a panic hook that stores panics on simulation threads and inside [`catch_panic`] for
/// [`take_panics`]. Other panics go to the previous hook.
///
/// The hook is installed again in each forked child, because another test may have replaced it in
/// the parent. Without it, a panic in a spawned task would not fail the run.
pub(crate) fn install_panic_hook() {
    static INSTALLED_IN_PID: Mutex<u32> = Mutex::new(0);
    let mut installed_in_pid = INSTALLED_IN_PID.lock();
    if std::mem::replace(&mut *installed_in_pid, std::process::id()) != std::process::id() {
        let previous_hook = std::panic::take_hook();
        std::panic::set_hook(Box::new(move |info| {
            if interpose::now_ns() == 0 && !IS_CATCHING.get() {
                return previous_hook(info);
            }
            let location =
                info.location().map(|location| format!(" at {location}")).unwrap_or_default();
            let message = info.payload_as_str();
            let message = message.unwrap_or("non-string panic payload");
            let directory = ENGINE.trim_end_matches("failure.rs");
            let file = info.location().map_or("", |location| location.file());
            let panic = Panic {
                text: message.to_owned() + &location,
                is_in_engine: file.starts_with(directory),
            };
            PANICS.with_borrow_mut(|panics| panics.push(panic));
        }));
    }
}

/// Returns and clears the panics captured on this thread, oldest first.
pub(crate) fn take_panics() -> Vec<Panic> {
    PANICS.take()
}
