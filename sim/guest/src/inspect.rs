//! Reads the state of a running guest from outside its task, without affecting the run.

use std::sync::{Arc, Weak};

use squall_fault::activity::GuestActivity;
use squall_host::Mutex;
use squall_tracer::dump::StoppedProcess;

/// Receives a process that has crashed, before its fatal signal is delivered. All threads of all
/// guests are stopped. It runs in the guest's task, so it must read the other processes of that
/// guest with its second argument instead of the guest's [`GuestInspector`].
pub type CrashCallback = Arc<dyn Fn(StoppedProcess, ProcessReader<'_>) + Send + Sync>;

/// Returns the live processes of a guest, in order of creation.
pub type ProcessReader<'a> = &'a dyn Fn() -> Vec<StoppedProcess>;

/// Reads a guest's sandbox while its task waits. Clones share their state.
///
/// Use it on the thread that runs the guest, which is the tracer of its processes. A call from the
/// guest's own task can deadlock.
#[derive(Clone, Default)]
pub struct GuestInspector(Arc<Mutex<Option<WeakSandbox>>>);

type WeakSandbox = Weak<Mutex<dyn InspectedSandbox>>;

/// The part of a sandbox that a [`GuestInspector`] uses.
pub(crate) trait InspectedSandbox: Send {
    fn activity(&mut self) -> GuestActivity;

    fn stopped_processes(&self, command_id: Option<u32>) -> Vec<StoppedProcess>;
}

impl GuestInspector {
    /// Returns what the guest is doing, or `None` if it is not running. The caller must have the
    /// clock of the guest's host.
    pub fn activity(&self) -> Option<GuestActivity> {
        self.sandbox().map(|sandbox| sandbox.lock().activity())
    }

    /// Returns the live processes in order of creation: all, or those of one command.
    pub fn processes(&self, command_id: Option<u32>) -> Vec<StoppedProcess> {
        let processes = self.sandbox().map(|sandbox| sandbox.lock().stopped_processes(command_id));
        processes.unwrap_or_default()
    }

    pub(crate) fn attach(&self, sandbox: Arc<Mutex<dyn InspectedSandbox>>) {
        *self.0.lock() = Some(Arc::downgrade(&sandbox));
    }

    fn sandbox(&self) -> Option<Arc<Mutex<dyn InspectedSandbox>>> {
        self.0.lock().as_ref().and_then(Weak::upgrade)
    }
}
