//! Checks that only one member of a PostgreSQL cluster acknowledges writes at a time.
//!
//! Two observations prove a split brain. One is two members on the same timeline, because each
//! promotion starts a new timeline. The other is a write on an old timeline that started after a
//! write on a newer timeline was acknowledged.
//!
//! The check also measures failover time, as seen by the workload: from the last acknowledged write
//! on one timeline to the first on the next. A primary that restarts in place keeps its timeline,
//! so the longest gap between acknowledged writes is reported too.
//!
//! Source: the PostgreSQL manual, 27.3 "Failover" (the old primary must be fenced) and 26.3.5
//! "Timelines"; Patroni's guarantee of at most one leader.

use squall_check::prelude::*;

use crate::workload::{self, AcknowledgedWrite, acknowledged, describe_write};

/// Only one PostgreSQL member acknowledges writes at a time: each timeline has one member, and no
/// write succeeds on an old timeline if it started after a newer timeline acknowledged one.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize, JsonSchema)]
pub struct PostgresOnePrimary;

impl InvariantCheck for PostgresOnePrimary {
    const NAME: &str = "postgres/one-primary";

    fn check(&self, run: &CheckedRun<'_>) -> Result<InvariantResult, String> {
        let workloads = workload::read(run)?;
        let all = acknowledged(&workloads);
        // The first write of each timeline.
        let mut first: BTreeMap<u32, AcknowledgedWrite<'_>> = BTreeMap::new();
        for one in &all {
            first.entry(one.1.timeline).or_insert(*one);
        }
        let result = match shared_timeline(&all, &first).or_else(|| stale_primary_write(&all)) {
            Some(breach) => InvariantResult::fail(breach),
            None if all.is_empty() => InvariantResult::inconclusive("no write was acknowledged"),
            None => InvariantResult::pass(format!(
                "{} acknowledged writes on {} timelines, one member on each",
                all.len(),
                first.len()
            )),
        };
        let writes = workloads.iter().flat_map(|workload| &workload.writes);
        let unknown = writes.filter(|write| write.position.is_none()).count();
        let failovers = failovers_us(&all, &first);
        let result = result
            .metric("acknowledged_writes", all.len())
            .metric("unknown_writes", unknown)
            .metric("failovers", failovers.len())
            .metric("longest_write_gap_ms", longest_gap_us(&all) / 1000);
        Ok(match failovers.iter().max() {
            Some(longest_us) => result.metric("failover_ms", longest_us / 1000),
            None => result,
        })
    }
}

fn shared_timeline(
    all: &[AcknowledgedWrite<'_>],
    first: &BTreeMap<u32, AcknowledgedWrite<'_>>,
) -> Option<String> {
    all.iter().find_map(|one| {
        let (timeline, before) = first.get_key_value(&one.1.timeline)?;
        (before.0.member != one.0.member).then(|| {
            format!(
                "two members acknowledged on timeline {timeline}: {}; and {}",
                describe_write(*before),
                describe_write(*one)
            )
        })
    })
}

/// Describes a write on an old timeline that started after a newer timeline had acknowledged a
/// write.
fn stale_primary_write(all: &[AcknowledgedWrite<'_>]) -> Option<String> {
    let mut by_start: Vec<AcknowledgedWrite<'_>> = all.to_vec();
    by_start.sort_by_key(|(write, _)| (write.began_us, write.n));
    let mut ended = all.iter().peekable();
    let mut newest: Option<AcknowledgedWrite<'_>> = None;
    for one in by_start {
        while let Some(before) = ended.next_if(|(write, _)| write.ended_us < one.0.began_us) {
            if newest.is_none_or(|(_, place)| place.timeline < before.1.timeline) {
                newest = Some(*before);
            }
        }
        if let Some(newer) = newest.filter(|(_, place)| one.1.timeline < place.timeline) {
            return Some(format!(
                "an old primary still acknowledged: {}, after {}",
                describe_write(one),
                describe_write(newer)
            ));
        }
    }
    None
}

/// Returns the time without an acknowledged write at each timeline change.
fn failovers_us(
    all: &[AcknowledgedWrite<'_>],
    first: &BTreeMap<u32, AcknowledgedWrite<'_>>,
) -> Vec<u64> {
    let changes = first.keys().zip(first.values().skip(1));
    let times = changes.map(|(old, (first, _))| {
        // Ignore writes that the old timeline acknowledged after the new one's first.
        let before = all
            .iter()
            .filter(|(write, place)| place.timeline == *old && write.ended_us <= first.ended_us);
        let last_us = before.map(|(write, _)| write.ended_us).max();
        first.ended_us - last_us.unwrap_or(first.ended_us)
    });
    times.collect()
}

fn longest_gap_us(all: &[AcknowledgedWrite<'_>]) -> u64 {
    let gaps = all.windows(2);
    let gaps = gaps.map(|pair| pair[1].0.ended_us - pair[0].0.ended_us);
    gaps.max().unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use squall_check::fixtures::evaluate;

    use super::*;
    use crate::fixtures::PostgresLogBuilder;

    #[test]
    fn passes_when_each_timeline_has_one_primary_and_none_overlap() {
        let mut log = PostgresLogBuilder::new();
        log.start().write(1, "pg0", 1, 0x10, 1, 2);
        // This write is concurrent with the new primary's first write, so it is allowed.
        log.write(2, "pg0", 1, 0x20, 3, 31);
        log.write(3, "pg1", 2, 0x20, 29, 30).unknown(4, "pg0", 30, 40);
        log.write(5, "pg1", 2, 0x30, 32, 33);
        log.write(6, "pg0", 4, 0x40, 40, 41);
        let result = evaluate(&PostgresOnePrimary, &log.record());
        assert_eq!(result.passed, Some(true), "{}", result.detail);
        let metric = |name| result.metrics[name];
        assert_eq!((metric("acknowledged_writes"), metric("unknown_writes")), (5, 1));
        assert_eq!((metric("failovers"), metric("failover_ms")), (2, 28_000));
        assert_eq!(metric("longest_write_gap_ms"), 28_000);
    }

    #[test]
    fn fails_when_old_primary_accepts_writes() {
        let mut log = PostgresLogBuilder::new();
        log.start().write(1, "pg0", 1, 0x10, 1, 2);
        log.write(2, "pg1", 2, 0x20, 29, 30).write(3, "pg0", 1, 0x20, 31, 32);
        let result = evaluate(&PostgresOnePrimary, &log.record());
        assert_eq!(result.passed, Some(false));
        assert_eq!(
            result.detail,
            "an old primary still acknowledged: row 3 at pg0 on timeline 1 (0/20), begun at 31.000 s, acknowledged \
             at 32.000 s, after row 2 at pg1 on timeline 2 (0/20), begun at 29.000 s, acknowledged at 30.000 s"
        );
    }

    #[test]
    fn fails_when_two_members_accept_writes_on_one_timeline() {
        let mut log = PostgresLogBuilder::new();
        log.start().write(1, "pg0", 1, 0x10, 1, 2).write(2, "pg1", 1, 0x20, 3, 4);
        let result = evaluate(&PostgresOnePrimary, &log.record());
        assert_eq!(result.passed, Some(false));
        let detail = "two members acknowledged on timeline 1: row 1 at pg0";
        assert!(result.detail.starts_with(detail), "{}", result.detail);
    }

    #[test]
    fn inconclusive_without_acknowledged_writes() {
        assert_eq!(evaluate(&PostgresOnePrimary, &PostgresLogBuilder::new().record()).passed, None);
        let mut log = PostgresLogBuilder::new();
        log.start().unknown(1, "pg0", 1, 2);
        assert_eq!(evaluate(&PostgresOnePrimary, &log.record()).passed, None);
    }
}
