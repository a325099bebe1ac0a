//! Checks that every write acknowledged by a PostgreSQL cluster survives failovers, as synchronous
//! mode guarantees.
//!
//! Source: Patroni, docs/replication_modes.rst, "Synchronous mode": a standby is promoted only if
//! it has all acknowledged writes.

use squall_check::prelude::*;

use crate::workload::{self, acknowledged, describe_write};

/// Every write that the PostgreSQL cluster acknowledged is present at the end (synchronous mode).
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize, JsonSchema)]
pub struct PostgresDurable;

impl InvariantCheck for PostgresDurable {
    const NAME: &str = "postgres/durable";

    fn check(&self, run: &CheckedRun<'_>) -> Result<InvariantResult, String> {
        let workloads = workload::read(run)?;
        let (mut count, mut lost) = (0, Vec::new());
        for workload in &workloads {
            let all = acknowledged([workload]);
            count += all.len();
            if let Some(last) = &workload.last {
                let gone = all.into_iter().filter(|(write, _)| !last.has(write.n));
                lost.extend(gone.map(|one| (one, last)));
            }
        }
        let is_unread = workloads.iter().any(|workload| workload.last.is_none());
        let result = match lost.first() {
            Some((first, last)) => InvariantResult::fail(format!(
                "{} of {count} acknowledged writes are lost; the first: {}; the final read, at {} on timeline {}, has \
                 {} rows",
                lost.len(),
                describe_write(*first),
                last.member,
                last.timeline,
                last.rows
            )),
            None if count == 0 => InvariantResult::inconclusive("no write was acknowledged"),
            None if is_unread => {
                InvariantResult::inconclusive("a workload process did not complete its final read")
            }
            None => {
                InvariantResult::pass(format!("{count} of {count} acknowledged writes are present"))
            }
        };
        Ok(result.metric("acknowledged_writes", count).metric("writes_lost", lost.len()))
    }
}

#[cfg(test)]
mod tests {
    use squall_check::fixtures::evaluate;

    use super::*;
    use crate::fixtures::PostgresLogBuilder;

    fn failover_log() -> PostgresLogBuilder {
        let mut log = PostgresLogBuilder::new();
        log.start().write(1, "pg0", 1, 0x10, 1, 2).unknown(2, "pg0", 3, 4);
        log.write(3, "pg1", 2, 0x20, 5, 6);
        log
    }

    #[test]
    fn passes_when_final_read_has_all_acknowledged_writes() {
        let mut log = failover_log();
        let result = evaluate(&PostgresDurable, &log.record());
        assert_eq!((result.passed, result.metrics["acknowledged_writes"]), (None, 2));
        log.kept(&[(1, 1), (3, 3)]).last("pg1", 2, 2);
        let result = evaluate(&PostgresDurable, &log.record());
        assert_eq!(result.passed, Some(true), "{}", result.detail);
        assert_eq!(evaluate(&PostgresDurable, &PostgresLogBuilder::new().record()).passed, None);
    }

    #[test]
    fn fails_when_an_acknowledged_write_is_lost() {
        let mut log = failover_log();
        log.kept(&[(2, 3)]).last("pg1", 2, 2);
        let result = evaluate(&PostgresDurable, &log.record());
        assert_eq!((result.passed, result.metrics["writes_lost"]), (Some(false), 1));
        assert_eq!(
            result.detail,
            "1 of 2 acknowledged writes are lost; the first: row 1 at pg0 on timeline 1 (0/10), begun at 1.000 s, \
             acknowledged at 2.000 s; the final read, at pg1 on timeline 2, has 2 rows"
        );
    }
}
