//! Determines the process that performed each reported operation, and when it ended.
//!
//! The owner of an operation is the nearest common ancestor of the processes that wrote its
//! invocation and its completion. It may have written them on behalf of another process:
//!
//! - It may relay the output of any process of the same command that started before the invocation
//!   and reports no operations itself.
//! - If it exits with status 0, it may be a helper of its parent.

use std::collections::{BTreeMap, BTreeSet};

use squall_container::hosts::HostId;
use squall_host::output::ProcessEvent;
use squall_record::{OperationOwner, RequestRecord};

/// The end index of a process that is still running.
const RUNNING: u64 = u64::MAX;

/// A process of a simulated host, by its id in [`ProcessEvent`].
pub type HostProcess = (HostId, u32);

/// The processes of all hosts.
#[derive(Default)]
pub(super) struct ProcessTable {
    /// All processes, in the order in which they started.
    processes: Vec<Process>,
    /// Indexes into `processes`, since the last start of each host's main process.
    by_id: BTreeMap<HostProcess, usize>,
    /// The owner of each operation, by index of its request.
    owners: BTreeMap<usize, usize>,
}

struct Process {
    parent: Option<usize>,
    /// The main process, or the first process of the command, that this one descends from.
    root: usize,
    start_index: u64,
    end_index: u64,
    is_success: bool,
    has_reported: bool,
}

impl ProcessTable {
    /// Records an event that precedes the invocation or completion with this `index`.
    pub(super) fn record_event(&mut self, host: HostId, event: ProcessEvent, index: u64) {
        match event {
            ProcessEvent::Started { id, parent } => {
                if id == 0 {
                    self.by_id.retain(|(other, _), _| *other != host);
                }
                let parent = parent.and_then(|id| self.by_id.get(&(host, id)).copied());
                let position = self.processes.len();
                let root = parent.map_or(position, |parent| self.processes[parent].root);
                self.by_id.insert((host, id), position);
                self.processes.push(Process {
                    parent,
                    root,
                    start_index: index,
                    end_index: RUNNING,
                    is_success: false,
                    has_reported: false,
                });
            }
            ProcessEvent::Exited { id, is_success } => {
                let last_id = if id == 0 { u32::MAX } else { id };
                for (_, ended) in self.by_id.range((host, id)..=(host, last_id)) {
                    let process = &mut self.processes[*ended];
                    if process.end_index == RUNNING {
                        (process.end_index, process.is_success) = (index, is_success);
                    }
                }
            }
        }
    }

    /// Records the writer of the invocation or completion of a request's operation.
    pub(super) fn record_writer(&mut self, request: usize, writer: Option<HostProcess>) {
        let Some(writer) = writer.and_then(|writer| self.by_id.get(&writer).copied()) else {
            return;
        };
        self.processes[writer].has_reported = true;
        let owner =
            self.owners.get(&request).and_then(|first| self.common_ancestor(*first, writer));
        self.owners.insert(request, owner.unwrap_or(writer));
    }

    /// Sets the owner of each operation whose writer is known.
    pub(super) fn assign_owners(self, requests: &mut [RequestRecord]) {
        let mut silent = self.processes.iter().filter(|one| !one.has_reported).peekable();
        // The ends of the silent processes that have started: all by root, and the last by parent.
        let mut ends_by_root: BTreeMap<usize, BTreeSet<u64>> = BTreeMap::new();
        let mut last_end_by_parent: BTreeMap<usize, u64> = BTreeMap::new();
        for (&request, &id) in &self.owners {
            let request = &mut requests[request];
            let Some(operation) = &mut request.operation else { continue };
            let invoke_index = operation.invoke_index;
            while let Some(process) = silent.next_if(|one| one.start_index <= invoke_index) {
                ends_by_root.entry(process.root).or_default().insert(process.end_index);
                if let Some(parent) = process.parent {
                    let last = last_end_by_parent.entry(parent).or_default();
                    *last = process.end_index.max(*last);
                }
            }
            // Lines that arrive together were buffered, so their origin may have exited already.
            let from = if request.latency_us == 0 { 0 } else { invoke_index + 1 };
            let owner = &self.processes[id];
            let others = ends_by_root.get(&owner.root).and_then(|ends| ends.range(from..).next());
            let earliest = owner.end_index.min(others.copied().unwrap_or(RUNNING));
            let callers = std::iter::successors(Some(owner), |one| {
                one.parent.filter(|_| one.is_success).map(|parent| &self.processes[parent])
            });
            let children = last_end_by_parent.get(&id).copied().unwrap_or(0);
            let latest = callers.map(|one| one.end_index).fold(children, u64::max);
            operation.owner = OperationOwner {
                id: Some(id),
                earliest_end_index: (earliest != RUNNING).then_some(earliest),
                latest_end_index: (latest != RUNNING).then_some(latest),
            };
        }
    }

    fn common_ancestor(&self, mut one: usize, mut other: usize) -> Option<usize> {
        while one != other {
            // A parent starts before its children.
            (one, other) = (one.min(other), self.processes[one.max(other)].parent?);
        }
        Some(one)
    }
}
