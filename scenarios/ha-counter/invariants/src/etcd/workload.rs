//! Parses the log lines of `services/apps/etcd-workload` in a run record. That crate's `line.rs`
//! documents the format. [`super::history`] reconstructs each key's changes from them.
//!
//! Each process starts with a `start` line, whose timestamp maps the process's clock to run time.
//! Concurrent processes with the same host name cannot be distinguished.
//!
//! Out of scope: the invariants on this history.

use serde::Deserialize;
use squall_check::workload_log::processes;
use squall_record::{Line, RunRecord};

/// An entry of a range response: key, value, modification revision, and version.
pub(crate) type Pair = (String, String, i64, i64);

/// The history of one workload process, in log order.
#[derive(Debug)]
pub(crate) struct EtcdWorkloadProcess {
    pub(crate) run: String,
    /// Revision of the process's initial read.
    pub(crate) revision: i64,
    /// All operations, including the initial read.
    pub(crate) operations: Vec<EtcdOperation>,
    /// Whether the watch delivered the process's last write; `None` if the process did not finish.
    pub(crate) ended: Option<bool>,
    /// Start time of the process, in microseconds since the start of the run.
    base_us: u64,
}

/// A completed or abandoned operation. Which fields are set depends on `op`.
#[derive(Debug, Deserialize)]
pub(crate) struct EtcdOperation {
    pub(crate) op: EtcdOp,
    /// The outcome: `Some(true)` for ok, `Some(false)` for failed, `None` for indeterminate.
    pub(crate) ok: Option<bool>,
    /// Start time, in microseconds since the start of the run.
    #[serde(rename = "began_us")]
    pub(crate) from_us: u64,
    #[serde(rename = "ended_us")]
    pub(crate) to_us: u64,
    #[serde(default)]
    pub(crate) key: String,
    pub(crate) value: Option<String>,
    pub(crate) if_mod: Option<i64>,
    pub(crate) applied: Option<bool>,
    pub(crate) found: Option<String>,
    #[serde(rename = "mod")]
    pub(crate) modified: Option<i64>,
    pub(crate) version: Option<i64>,
    #[serde(default)]
    pub(crate) serializable: bool,
    pub(crate) lease: Option<i64>,
    pub(crate) ttl_s: Option<i64>,
    #[serde(default)]
    run: String,
    pub(crate) from: Option<i64>,
    pub(crate) kvs: Option<Vec<Pair>>,
    pub(crate) revision: Option<i64>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum EtcdOp {
    Start,
    Put,
    Cas,
    Get,
    Watch,
    Canceled,
    Event,
    Grant,
    KeepAlive,
    Final,
    End,
}

impl EtcdOperation {
    /// Returns true if all fields that `op` requires are present.
    fn has_required_fields(&self) -> bool {
        let has_key = !self.key.is_empty();
        match self.op {
            EtcdOp::Start | EtcdOp::Final => self.kvs.is_some() && self.revision.is_some(),
            EtcdOp::Put => has_key && self.value.is_some(),
            EtcdOp::Cas => has_key && self.value.is_some() && self.if_mod.is_some(),
            EtcdOp::Get => has_key,
            EtcdOp::Watch => self.from.is_some(),
            EtcdOp::Event => has_key && self.modified.is_some() && self.version.is_some(),
            EtcdOp::KeepAlive => self.lease.is_some(),
            EtcdOp::Grant | EtcdOp::Canceled | EtcdOp::End => true,
        }
    }

    /// Returns whether a write took effect, or `None` if that is indeterminate.
    pub(crate) fn is_applied(&self) -> Option<bool> {
        match self.applied {
            Some(false) => Some(false),
            _ => self.ok,
        }
    }

    /// Returns a key's value and modification revision in a read of all keys. The revision is 0 if
    /// the key is absent.
    pub(crate) fn state_of(&self, key: &str) -> (Option<&str>, i64) {
        let pair = self.kvs.iter().flatten().find(|(name, ..)| name == key);
        pair.map_or((None, 0), |(_, value, modified, _)| (Some(value.as_str()), *modified))
    }
}

/// Returns all workload processes of a run, by host and then start time. The error explains why the
/// history is unusable.
pub(crate) fn read(record: &RunRecord) -> Result<Vec<EtcdWorkloadProcess>, String> {
    let begin = |line: &Line, reported: &EtcdOperation| {
        (reported.op == EtcdOp::Start).then(|| EtcdWorkloadProcess {
            run: reported.run.clone(),
            revision: reported.revision.unwrap_or_default(),
            operations: Vec::new(),
            ended: None,
            base_us: line.at_us.saturating_sub(reported.to_us),
        })
    };
    processes(record, "{\"witness\":1,", begin, |workload, mut reported: EtcdOperation| {
        if !reported.has_required_fields() {
            return Err("the logged operation lacks a required field".to_owned());
        }
        if reported.op == EtcdOp::End {
            workload.ended = reported.ok;
        }
        reported.from_us = workload.base_us.saturating_add(reported.from_us);
        reported.to_us = workload.base_us.saturating_add(reported.to_us);
        workload.operations.push(reported);
        Ok(())
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::etcd::fixtures::{EtcdLogBuilder, put};

    #[test]
    fn workload_log_times_are_relative_to_the_start_of_the_run() {
        let mut log = EtcdLogBuilder::new();
        log.start("aa", 1, &[]).add(1, 2, put("k0", "aa-0", 2));
        log.restart(100).start("bb", 2, &[("k0", "aa-0", 2, 1)]);
        log.add(3, 4, put("k0", "bb-0", 3));
        let all = read(&log.record()).unwrap();
        let times = all.iter().map(|one| (&*one.run, one.operations[1].from_us));
        assert_eq!(times.collect::<Vec<_>>(), [("aa", 1_000_000), ("bb", 103_000_000)]);
    }

    #[test]
    fn missing_truncated_or_malformed_log_is_an_error() {
        let mut log = EtcdLogBuilder::new();
        assert!(read(&log.record()).unwrap_err().starts_with("no workload"));
        log.start("aa", 1, &[]);
        let mut record = log.record();
        record.log.dropped = 1;
        assert!(read(&record).unwrap_err().starts_with("1 lines"));
        log.add(1, 1, (Some(true), r#""op":"dance""#.to_owned()));
        assert!(read(&log.record()).unwrap_err().contains("invalid workload log line"));
    }

    #[test]
    fn workload_log_line_with_missing_field_is_rejected() {
        for damaged in [
            r#""op":"put","key":"k0","revision":2"#,
            r#""op":"cas","key":"k0","value":"aa-0","applied":true,"revision":2"#,
            r#""op":"get","mod":0,"revision":2"#,
            r#""op":"event","key":"k0","value":"aa-0""#,
            r#""op":"final","revision":2"#,
        ] {
            let mut log = EtcdLogBuilder::new();
            log.start("aa", 1, &[]);
            log.add(1, 1, (Some(true), damaged.to_owned()));
            let read = read(&log.record());
            assert!(read.is_err_and(|why| why.contains("invalid workload log line")), "{damaged}");
        }
    }
}
