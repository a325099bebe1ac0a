//! Reconstructs each key's changes by revision from all logged operations.
//!
//! etcd assigns a revision to each change and includes the current revision in every response. So
//! the order of changes needs no search: many responses report it, and they must all agree.

use std::collections::{BTreeMap, BTreeSet};

use squall_check::seconds;

use super::workload::{EtcdOp, EtcdOperation, EtcdWorkloadProcess};

#[derive(Debug, Default)]
pub(crate) struct EtcdHistory<'a> {
    /// The value of each key by revision; `None` for a deletion.
    pub(crate) keys: BTreeMap<&'a str, BTreeMap<i64, Option<&'a str>>>,
    /// All attempted writes, keyed by their unique values.
    pub(crate) writes: BTreeMap<&'a str, &'a EtcdOperation>,
    /// Keys that were written with a lease, and so may expire.
    pub(crate) leased: BTreeSet<&'a str>,
    /// Run ids of workload processes that did not finish. They may have sent writes without logging
    /// them.
    cut_off: BTreeSet<&'a str>,
    /// Values that existed when a workload process started.
    before: BTreeSet<&'a str>,
    /// The key that each revision wrote.
    puts: BTreeMap<i64, &'a str>,
    /// The revision at which each key got each value.
    placed: BTreeMap<(&'a str, &'a str), i64>,
    pub(crate) conflicts: Vec<String>,
}

impl<'a> EtcdHistory<'a> {
    pub(crate) fn new(workloads: &'a [EtcdWorkloadProcess]) -> Self {
        let mut history = Self::default();
        for workload in workloads {
            if workload.ended != Some(true) {
                history.cut_off.insert(&workload.run);
            }
            for reported in &workload.operations {
                history.record_attempt(reported);
            }
        }
        for reported in workloads.iter().flat_map(|workload| &workload.operations) {
            history.record_observation(reported);
        }
        history
    }

    /// Records the operation's attempted write or initial values.
    fn record_attempt(&mut self, reported: &'a EtcdOperation) {
        if reported.op == EtcdOp::Start {
            let values = reported.kvs.iter().flatten().map(|(_, value, ..)| &**value);
            self.before.extend(values);
        }
        if let (EtcdOp::Put | EtcdOp::Cas, Some(value)) = (reported.op, &reported.value) {
            self.writes.insert(value, reported);
            if reported.lease.is_some() {
                self.leased.insert(&reported.key);
            }
        }
    }

    fn record_observation(&mut self, reported: &'a EtcdOperation) {
        if reported.ok != Some(true) {
            return;
        }
        for (key, value, modified, _) in reported.kvs.iter().flatten() {
            self.change(reported, key, *modified, Some(value));
        }
        let (revision, value) = match (reported.op, reported.applied) {
            (EtcdOp::Put, _) | (EtcdOp::Cas, Some(true)) => (reported.revision, &reported.value),
            (EtcdOp::Cas, _) => (reported.modified, &reported.found),
            (EtcdOp::Get | EtcdOp::Event, _) => (reported.modified, &reported.value),
            _ => return,
        };
        // Only a watch event gives the revision of a deletion.
        if let Some(revision) = revision
            && (value.is_some() || reported.op == EtcdOp::Event)
        {
            self.change(reported, &reported.key, revision, value.as_deref());
        }
    }

    fn change(
        &mut self,
        reported: &EtcdOperation,
        key: &'a str,
        revision: i64,
        value: Option<&'a str>,
    ) {
        let at = seconds(reported.to_us);
        let changes = self.keys.entry(key).or_default();
        let known = *changes.entry(revision).or_insert(value);
        if known != value {
            let (one, other) = (display_value(known), display_value(value));
            self.conflicts.push(format!(
                "revision {revision} of {key} is {one} and, as observed at {at}, {other}"
            ));
        }
        let Some(value) = value else { return };
        self.placed.entry((key, value)).or_insert(revision);
        let first = self.puts.entry(revision).or_insert(key);
        if *first != key {
            self.conflicts.push(format!(
                "revision {revision} is a change of {first} and, as observed at {at}, of {key}"
            ));
        }
        if let Some(conflict) = self.write_conflict(key, value, revision) {
            self.conflicts.push(format!("{conflict}, as observed at {at}"));
        }
    }

    /// Describes the conflict if no logged write can have set `key` to `value` at `revision`.
    pub(crate) fn write_conflict(&self, key: &str, value: &str, revision: i64) -> Option<String> {
        let Some(write) = self.writes.get(value) else {
            let run = value.split('-').next().unwrap_or(value);
            let may_be = self.cut_off.contains(run) || self.before.contains(value);
            return (!may_be).then(|| format!("{key} became {value}, which no client wrote"));
        };
        let why = match write.revision {
            _ if write.key != key => format!("which was written to {}", write.key),
            _ if write.is_applied() == Some(false) => "a write that failed".to_owned(),
            Some(other) if other != revision => {
                format!("a write that was acknowledged with {other}")
            }
            _ => return None,
        };
        Some(format!("{key} became {value} at revision {revision}, {why}"))
    }

    /// Returns the value, revision and operation of each acknowledged write.
    pub(crate) fn acknowledged(&self) -> impl Iterator<Item = (&'a str, i64, &'a EtcdOperation)> {
        let writes = self.writes.iter();
        let applied = writes.filter(|(_, write)| write.is_applied() == Some(true));
        applied.filter_map(|(value, write)| Some((*value, write.revision?, *write)))
    }

    /// Returns the revision at which `key` was set to `value`, if known.
    pub(crate) fn revision_of(&self, key: &str, value: &str) -> Option<i64> {
        self.placed.get(&(key, value)).copied()
    }

    /// Returns the last known change to `key` at or before `revision`.
    pub(crate) fn at(&self, key: &str, revision: i64) -> Option<(i64, Option<&'a str>)> {
        let changes = self.keys.get(key)?;
        let (modified, value) = changes.range(..=revision).next_back()?;
        Some((*modified, *value))
    }
}

pub(crate) fn display_value(value: Option<&str>) -> &str {
    value.unwrap_or("gone")
}
