//! The guests of a run, and the breakpoint at which they are read.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use squall_engine::{Breakpoint, HostId};
use squall_guest::{GuestHandle, LiveProcesses, StoppedProcess};
use squall_host::{Mutex, ProcessSpec};
use squall_record::dump::LanguageRuntime;
use squall_record::{Name, Pods};
use squall_runner::journal::Journal;

/// The latest guest of each host. Clones share their state.
#[derive(Clone, Default)]
pub(crate) struct GuestTable {
    journal: Arc<Journal>,
    guests: Arc<Mutex<BTreeMap<HostId, Guest<LiveProcesses>>>>,
    /// `None` once it has been hit.
    breakpoint: Arc<Mutex<Option<GuestBreakpoint>>>,
}

/// Receives all guests at one virtual time, under the rules of [`Breakpoint`].
pub(crate) struct GuestBreakpoint {
    pub(super) at: Duration,
    pub(super) callback: BreakpointCallback,
}

type BreakpointCallback = Box<dyn FnOnce(&[StoppedGuest], &Pods<'_>) + Send>;

pub(super) struct Guest<P> {
    pub(super) container: Name,
    /// The root directory of the unpacked image, if the guest has one.
    pub(super) image: Option<PathBuf>,
    pub(super) processes: P,
}

pub(super) type StoppedGuest = Guest<Vec<StoppedProcess>>;

impl GuestTable {
    pub(crate) fn new(journal: Arc<Journal>, breakpoint: Option<GuestBreakpoint>) -> Self {
        Self { journal, guests: Arc::default(), breakpoint: Arc::new(Mutex::new(breakpoint)) }
    }

    /// Replaces a host's guest with that of a program that is about to start.
    pub(crate) fn insert(&self, host: HostId, name: Name, spec: &ProcessSpec, guest: &GuestHandle) {
        let image = spec.image.as_ref().map(|image| image.root.clone());
        let entry = Guest { container: name, image, processes: guest.live_processes() };
        self.guests.lock().insert(host, entry);
    }

    /// Returns the breakpoint that the engine must have.
    pub(crate) fn engine_breakpoint(&self) -> Option<Breakpoint> {
        let (at, table) = (self.breakpoint.lock().as_ref()?.at, self.clone());
        Some(Breakpoint { at, callback: Box::new(move || table.hit_breakpoint()) })
    }

    fn hit_breakpoint(&self) {
        let Some(breakpoint) = self.breakpoint.lock().take() else { return };
        let mut guests = Vec::from_iter(self.guests.lock().values().map(|guest| Guest {
            container: guest.container.clone(),
            image: guest.image.clone(),
            processes: guest.processes.read(),
        }));
        guests.retain(|guest| !guest.processes.is_empty());
        (breakpoint.callback)(&guests, &Pods::new(&self.journal.timeline().changes));
    }
}

/// Identifies the runtime of a process by the code that it has loaded.
pub(super) fn language_runtime(process: &StoppedProcess) -> Option<LanguageRuntime> {
    let names = process.code_file_names();
    let has_file = |prefix: &str| names.iter().any(|name| name.starts_with(prefix));
    if has_file("libjvm.so") {
        Some(LanguageRuntime::Java)
    } else if has_file("libpython") || has_file("python") {
        Some(LanguageRuntime::Python)
    } else {
        process.has_section(".go.buildinfo").then_some(LanguageRuntime::Go)
    }
}
