//! Checks that no write is applied twice: a read returns a count no higher than the number of
//! writes sent before its response, regardless of their outcome.
//!
//! Each write of one client adds one to a count that starts at 0, and another client reads the
//! count as its `value`. An unsuccessful write may or may not have been applied, so each one can
//! hide one duplicate.
//!
//! Source: RFC 9110, 9.2.2: a proxy must not retry a non-idempotent request; nginx's
//! `proxy_next_upstream` does not, unless `non_idempotent` is set.

use squall_record::Failure;

use crate::prelude::*;

/// The count that `reads` reads never exceeds the number of requests that `writes` has sent.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize, JsonSchema)]
pub struct NoRepeatedWrite(pub Counted);

impl InvariantCheck for NoRepeatedWrite {
    const NAME: &str = "no-repeated-write";

    fn check(&self, run: &CheckedRun<'_>) -> Result<InvariantResult, String> {
        let never_left = [Failure::Overload, Failure::NoPort].map(HttpResult::Failure);
        let writes = requests::client_requests(run, &self.0.writes);
        let writes = writes.filter(|write| !never_left.contains(&write.outcome));
        let sent: Vec<u64> = writes.map(|write| write.sent_us).collect();
        Ok(requests::check_reads(run, &self.0, |read, value| {
            let most = sent.partition_point(|at| *at <= read.ended_us());
            (value > most as i64).then(|| format!("though {most} writes were sent"))
        }))
    }

    fn bind(&mut self, needs: &mut InvariantRequirements<'_>) {
        self.0.bind(needs);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixtures::{evaluate, read, record, write, write_fails};

    #[test]
    fn count_may_not_exceed_writes_sent() {
        let good = record(vec![write(0, 1), write_fails(1), read(5, 2)]);
        assert_eq!(evaluate(&NoRepeatedWrite::default(), &good).passed, Some(true));
        let twice = record(vec![write(0, 1), read(5, 2)]);
        let InvariantResult { passed: holds, detail, .. } =
            evaluate(&NoRepeatedWrite::default(), &twice);
        assert_eq!(holds, Some(false));
        assert!(detail.ends_with("counts 2 though 1 writes were sent"), "{detail}");
    }
}
