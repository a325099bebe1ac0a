//! Access to the processes of a guest from outside its task, for debugging.

use std::collections::BTreeMap;
use std::sync::Arc;

use squall_host::Mutex;
use squall_tracer::dump::StoppedProcess;

use crate::processes::ProcessId;

/// The pids of a guest's live processes. Clones share their state.
#[derive(Clone, Default)]
pub struct LiveProcesses(Arc<Mutex<BTreeMap<ProcessId, i32>>>);

impl LiveProcesses {
    /// Returns the processes in order of creation. All threads are stopped unless the guest's task
    /// is running. Call this on the thread that runs the guest, which is their tracer.
    pub fn read(&self) -> Vec<StoppedProcess> {
        self.0.lock().values().filter_map(|pid| StoppedProcess::read(*pid)).collect()
    }

    pub(crate) fn insert(&self, process: ProcessId, pid: i32) {
        self.0.lock().insert(process, pid);
    }

    pub(crate) fn remove(&self, process: ProcessId) {
        self.0.lock().remove(&process);
    }
}
