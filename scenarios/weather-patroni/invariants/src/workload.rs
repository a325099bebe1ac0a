//! Parses the log lines of `services/apps/postgres-workload` in a run record. That crate's
//! `line.rs` documents the format.
//!
//! Each process starts with a `start` line, whose timestamp maps the process's clock to run time.
//! Each process has its own rows and its own final read. Concurrent processes with the same host
//! name cannot be distinguished.
//!
//! Out of scope: the invariants on this history.

use std::collections::BTreeMap;

use serde::Deserialize;
use squall_check::workload_log::processes;
use squall_record::RunRecord;

/// The history of one workload process, in log order.
#[derive(Debug, Default)]
pub(crate) struct PostgresWorkloadProcess {
    /// The acknowledged and indeterminate writes.
    pub(crate) writes: Vec<Write>,
    /// The final read; `None` if the process did not complete one.
    pub(crate) last: Option<FinalRead>,
    /// Start time of the process, in microseconds since the start of the run.
    base_us: u64,
    /// Row ranges logged so far, by attempt number of the final read.
    kept: BTreeMap<u32, Ranges>,
}

type Ranges = Vec<(u64, u64)>;

/// An acknowledged or indeterminate write. Times are in microseconds since the start of the run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Write {
    pub(crate) n: u64,
    /// Timeline and LSN of the write, if it was acknowledged.
    pub(crate) position: Option<WalPosition>,
    pub(crate) member: String,
    pub(crate) began_us: u64,
    pub(crate) ended_us: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct WalPosition {
    pub(crate) timeline: u32,
    /// The LSN before the commit, and so a lower bound for the commit's LSN.
    pub(crate) lsn: u64,
}

#[derive(Debug)]
pub(crate) struct FinalRead {
    pub(crate) member: String,
    pub(crate) timeline: u32,
    ranges: Ranges,
    pub(crate) rows: u64,
}

impl FinalRead {
    pub(crate) fn row_numbers(&self) -> impl Iterator<Item = u64> {
        self.ranges.iter().flat_map(|(from, to)| *from..=*to)
    }

    pub(crate) fn has(&self, n: u64) -> bool {
        let after = self.ranges.partition_point(|(from, _)| *from <= n);
        after > 0 && n <= self.ranges[after - 1].1
    }
}

/// An acknowledged write with its WAL position.
pub(crate) type AcknowledgedWrite<'a> = (&'a Write, WalPosition);

/// Returns all acknowledged writes of these processes, in acknowledgement order.
pub(crate) fn acknowledged<'a>(
    workloads: impl IntoIterator<Item = &'a PostgresWorkloadProcess>,
) -> Vec<AcknowledgedWrite<'a>> {
    let writes = workloads.into_iter().flat_map(|workload| &workload.writes);
    let all = writes.filter_map(|write| Some((write, write.position?)));
    let mut all: Vec<AcknowledgedWrite<'_>> = all.collect();
    all.sort_by_key(|(write, _)| (write.ended_us, write.n));
    all
}

pub(crate) fn describe_write((write, place): AcknowledgedWrite<'_>) -> String {
    format!(
        "row {} at {} on timeline {} ({}), begun at {}, acknowledged at {}",
        write.n,
        write.member,
        place.timeline,
        lsn(place.lsn),
        squall_check::seconds(write.began_us),
        squall_check::seconds(write.ended_us),
    )
}

pub(crate) fn lsn(lsn: u64) -> String {
    format!("{:X}/{:X}", lsn >> 32, lsn & 0xFFFF_FFFF)
}

fn read_lsn(text: &str) -> Option<u64> {
    let (high, low) = text.split_once('/')?;
    let half = |text| u32::from_str_radix(text, 16).ok().map(u64::from);
    Some(half(high)? << 32 | half(low)?)
}

#[derive(Deserialize)]
struct Line {
    #[serde(flatten)]
    what: LineKind,
    began_us: u64,
    ended_us: u64,
}

#[derive(Deserialize)]
#[serde(tag = "op", rename_all = "lowercase")]
enum LineKind {
    Start {},
    Write { n: u64, ok: Option<bool>, member: String, timeline: Option<u32>, lsn: Option<String> },
    State {},
    Kept { read: u32, ranges: Ranges },
    Final { ok: bool, read: u32, member: Option<String>, timeline: Option<u32>, rows: u64 },
}

/// Returns all workload processes of a run, by host and then start time. The error explains why the
/// history is unusable.
pub(crate) fn read(record: &RunRecord) -> Result<Vec<PostgresWorkloadProcess>, String> {
    let begin = |logged: &squall_record::Line, line: &Line| {
        let base_us = logged.at_us.saturating_sub(line.ended_us);
        matches!(line.what, LineKind::Start {})
            .then(|| PostgresWorkloadProcess { base_us, ..PostgresWorkloadProcess::default() })
    };
    processes(record, "{\"pg_witness\":1,", begin, PostgresWorkloadProcess::record_line)
}

impl PostgresWorkloadProcess {
    /// Adds a log line to the history. The error describes a malformed line.
    fn record_line(&mut self, line: Line) -> Result<(), String> {
        match line.what {
            LineKind::Start {} | LineKind::State {} | LineKind::Final { ok: false, .. } => {}
            LineKind::Write { n, ok, member, timeline, lsn } => {
                let lsn = lsn.as_deref().and_then(read_lsn);
                let place = timeline.zip(lsn).filter(|_| ok == Some(true));
                if ok == Some(true) && place.is_none() {
                    return Err("an acknowledged write has no timeline or LSN".to_owned());
                }
                self.writes.push(Write {
                    n,
                    position: place.map(|(timeline, lsn)| WalPosition { timeline, lsn }),
                    member,
                    began_us: self.base_us.saturating_add(line.began_us),
                    ended_us: self.base_us.saturating_add(line.ended_us),
                });
            }
            LineKind::Kept { read, ranges } => self.kept.entry(read).or_default().extend(ranges),
            LineKind::Final { read, member, timeline, rows, .. } => {
                let ranges = self.kept.remove(&read).unwrap_or_default();
                let found: u64 = ranges.iter().map(|(from, to)| to - from + 1).sum();
                if found != rows {
                    return Err(format!(
                        "the final read reports {rows} rows, but the id ranges logged for that read contain {found}"
                    ));
                }
                self.last = Some(FinalRead {
                    member: member.ok_or("the log line of the final read has no `member` field")?,
                    timeline: timeline.unwrap_or(0),
                    ranges,
                    rows,
                });
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixtures::PostgresLogBuilder;

    #[test]
    fn workload_log_times_are_relative_to_the_start_of_the_run() {
        let mut log = PostgresLogBuilder::new();
        log.start().write(1, "pg0", 1, 0x10, 1, 2);
        log.restart(100).start().write(1, "pg0", 1, 0x20, 3, 4);
        log.kept(&[(1, 1)]).last("pg0", 1, 1);
        let all = read(&log.record()).unwrap();
        let times = all.iter().map(|one| one.writes[0].began_us);
        assert_eq!(times.collect::<Vec<_>>(), [1_000_000, 103_000_000]);
        let last = all[1].last.as_ref().unwrap();
        assert!(last.has(1) && !last.has(2) && !last.has(0));
        assert!(all[0].last.is_none());
    }

    #[test]
    fn missing_inconsistent_or_truncated_log_is_an_error() {
        let mut log = PostgresLogBuilder::new();
        assert!(read(&log.record()).unwrap_err().starts_with("no workload"));
        log.start().kept(&[(1, 3), (5, 9)]).last("pg0", 1, 9);
        let why = read(&log.record()).unwrap_err();
        assert!(why.contains("9 rows, but the id ranges logged for that read contain 8"), "{why}");
        let mut record = PostgresLogBuilder::new().start().record();
        record.log.dropped = 1;
        assert!(read(&record).unwrap_err().starts_with("1 lines"));
    }

    #[test]
    fn lsn_is_parsed_and_printed_in_postgres_text_format() {
        assert_eq!(read_lsn("1/6B000000"), Some(0x1_6B00_0000));
        assert_eq!(lsn(0x1_6B00_0000), "1/6B000000");
        assert_eq!(read_lsn("6B000000"), None);
    }
}
