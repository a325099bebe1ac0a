//! Checks that a PostgreSQL cluster accepts writes again within a time limit after any fault.
//!
//! The check measures the longest gap without an acknowledged workload write: between two
//! acknowledgements, or from the last one to the end of the last attempt. The time before the first
//! acknowledgement, while the cluster bootstraps, is not a gap. Clients behind a proxy see longer
//! outages because of its health checks; use `recovers` for those.

use squall_check::prelude::*;

use crate::workload::{self, AcknowledgedWrite, acknowledged, describe_write};

/// After startup, the cluster never goes longer than `within` without acknowledging a write of the
/// workload.
#[derive(Clone, Debug, PartialEq, Deserialize, Serialize, JsonSchema)]
#[serde(default)]
pub struct PostgresAvailable {
    /// Maximum time between acknowledged writes. Default: 45s.
    pub within: Time,
}

impl Default for PostgresAvailable {
    fn default() -> Self {
        Self {
            // Patroni's 30 s TTL, plus half of that for the failover.
            within: Time(Duration::from_secs(45)),
        }
    }
}

impl InvariantCheck for PostgresAvailable {
    const NAME: &str = "postgres/available";

    fn check(&self, run: &CheckedRun<'_>) -> Result<InvariantResult, String> {
        let workloads = workload::read(run)?;
        let tries = || workloads.iter().flat_map(|workload| &workload.writes);
        let first_us = tries().map(|write| write.began_us).min().unwrap_or(0);
        let last_us = tries().map(|write| write.ended_us).max().unwrap_or(0);
        let all = acknowledged(&workloads);
        let since_us = all.last().map_or(first_us, |last| last.0.ended_us);
        let lasted = Duration::from_micros(last_us.saturating_sub(since_us));
        if lasted > self.within.0 {
            let last = all.last().map(|last| format!(": {} was the last", describe_write(*last)));
            return Ok(InvariantResult::fail(format!(
                "no write was acknowledged in the last {:.1} s of attempts{}",
                lasted.as_secs_f64(),
                last.unwrap_or_default()
            )));
        }
        let gap_us = |pair: &[AcknowledgedWrite<'_>]| pair[1].0.ended_us - pair[0].0.ended_us;
        let longest = all.windows(2).max_by_key(|pair| gap_us(pair));
        let longest = longest.ok_or("fewer than two writes were acknowledged")?;
        let lasted = Duration::from_micros(gap_us(longest));
        let detail = format!(
            "no write was acknowledged for {:.1} s: between {} and {}",
            lasted.as_secs_f64(),
            describe_write(longest[0]),
            describe_write(longest[1])
        );
        Ok(InvariantResult::new(Some(lasted <= self.within.0), detail))
    }
}

#[cfg(test)]
mod tests {
    use squall_check::fixtures::evaluate;

    use super::*;
    use crate::fixtures::PostgresLogBuilder;

    #[test]
    fn fails_when_writes_never_resume() {
        let mut log = PostgresLogBuilder::new();
        log.start().write(1, "pg0", 1, 0x10, 1, 2);
        log.write(2, "pg0", 1, 0x20, 3, 4);
        log.unknown(3, "pg0", 10, 20).unknown(4, "pg1", 60, 70);
        let within = Duration::from_secs(45).into();
        let result = evaluate(&PostgresAvailable { within }, &log.record());
        assert_eq!(result.passed, Some(false));
        let detail = "no write was acknowledged in the last 66.0 s of attempts";
        assert!(result.detail.starts_with(detail), "{}", result.detail);
    }

    #[test]
    fn fails_when_no_write_is_ever_acknowledged() {
        let mut log = PostgresLogBuilder::new();
        log.start().unknown(1, "pg0", 10, 20).unknown(2, "pg1", 60, 70);
        let within = Duration::from_secs(45).into();
        let result = evaluate(&PostgresAvailable { within }, &log.record());
        assert_eq!(result.passed, Some(false), "{}", result.detail);
    }

    #[test]
    fn longest_write_gap_is_compared_with_the_limit() {
        let mut log = PostgresLogBuilder::new();
        log.start().write(1, "pg0", 1, 0x10, 1, 2);
        log.write(2, "pg0", 1, 0x20, 3, 4);
        log.write(3, "pg1", 2, 0x30, 29, 30);
        let record = log.record();
        let at_most = |s| {
            evaluate(&PostgresAvailable { within: Duration::from_secs(s).into() }, &record).passed
        };
        assert_eq!((at_most(26), at_most(25)), (Some(true), Some(false)));
        assert_eq!(
            evaluate(
                &PostgresAvailable { within: Duration::MAX.into() },
                &PostgresLogBuilder::new().record()
            )
            .passed,
            None
        );
    }
}
