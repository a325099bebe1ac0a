//! Access to the processes of a guest from outside its task, for debugging.

use std::collections::BTreeMap;
use std::sync::Arc;

use squall_host::Mutex;
use squall_tracer::dump::StoppedProcess;

use crate::processes::{GuestProcess, ProcessId};

/// Receives a process that has crashed, before its fatal signal is delivered. It runs in the
/// guest's task, and all threads of all guests are stopped.
pub type CrashCallback = Arc<dyn Fn(StoppedProcess) + Send + Sync>;

/// The live processes of a guest. Clones share their state.
#[derive(Clone, Default)]
pub struct LiveProcesses(Arc<Mutex<BTreeMap<ProcessId, LiveProcess>>>);

struct LiveProcess {
    pid: i32,
    command_id: u32,
}

impl LiveProcesses {
    /// Returns the processes in order of creation: all, or those of one command. Their threads are
    /// stopped unless the guest's task is running. Call this on the thread that runs the guest,
    /// which is their tracer.
    pub fn read(&self, command_id: Option<u32>) -> Vec<StoppedProcess> {
        let all = self.0.lock();
        let selected = all.values().filter(|it| command_id.is_none_or(|id| id == it.command_id));
        selected.filter_map(|it| StoppedProcess::read(it.pid)).collect()
    }

    pub(crate) fn insert(&self, id: ProcessId, process: &GuestProcess) {
        self.0.lock().insert(id, LiveProcess { pid: process.pid, command_id: process.command_id });
    }

    pub(crate) fn remove(&self, id: ProcessId) {
        self.0.lock().remove(&id);
    }
}
