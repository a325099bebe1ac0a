//! Records when the descendants of each container's main process fail.

use std::collections::{BTreeMap, BTreeSet};

use squall_container::hosts::HostId;
use squall_host::output::{MAIN_PROCESS, ProcessEvent};
use squall_record::Name;

/// Maximum number of failures that are stored for one container.
const FAILURES_MAX: usize = 10_000;

#[derive(Debug, Default)]
pub(crate) struct ChildLog {
    /// The running descendants of the main process on each host. Commands are not among them.
    running: BTreeMap<HostId, BTreeSet<u32>>,
    /// See [`squall_record::RunRecord::child_failures_us`].
    pub(crate) failures_us: BTreeMap<Name, Vec<u64>>,
}

impl ChildLog {
    pub(super) fn record(&mut self, at_us: u64, host: HostId, name: &str, event: ProcessEvent) {
        let running = self.running.entry(host).or_default();
        match event {
            ProcessEvent::Started { id: MAIN_PROCESS, .. } => running.clear(),
            ProcessEvent::Started { id, parent } => {
                if parent.is_some_and(|it| it == MAIN_PROCESS || running.contains(&it)) {
                    running.insert(id);
                }
            }
            ProcessEvent::Exited { id, is_success } => {
                if running.remove(&id) && !is_success {
                    let failures_us = self.failures_us.entry(name.into()).or_default();
                    if failures_us.len() == FAILURES_MAX {
                        failures_us.drain(FAILURES_MAX / 4..FAILURES_MAX / 2);
                    }
                    failures_us.push(at_us);
                }
            }
        }
    }
}
