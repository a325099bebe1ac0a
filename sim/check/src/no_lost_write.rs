//! Checks that acknowledged writes are not lost: a read sent after N writes were acknowledged
//! returns a count of at least N.
//!
//! Each write of one client adds one to a count that starts at 0, and another client reads the
//! count as its `value`. Not suitable for systems that lose data by design, such as an in-memory
//! database that is restarted.
//!
//! Source: the original key-value store acknowledges a `put` and loses it at the next restart if
//! the value contains a space; any system that writes its log after responding.

use crate::prelude::*;

/// Every acknowledged request of `writes` is included in each count that `reads` reads later.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize, JsonSchema)]
pub struct NoLostWrite(pub Counted);

impl InvariantCheck for NoLostWrite {
    const NAME: &str = "no-lost-write";

    fn check(&self, run: &CheckedRun<'_>) -> Result<InvariantResult, String> {
        let writes = requests::client_requests(run, &self.0.writes).filter(|write| write.is_ok());
        let mut acknowledged: Vec<u64> = writes.map(|write| write.ended_us()).collect();
        acknowledged.sort_unstable();
        if acknowledged.is_empty() {
            return Err(format!("no write of {} was acknowledged", self.0.writes));
        }
        Ok(requests::check_reads(run, &self.0, |read, value| {
            let least = acknowledged.partition_point(|at| *at <= read.sent_us);
            (value < least as i64).then(|| format!("after {least} writes were acknowledged"))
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
    fn write_must_be_visible_once_acknowledged() {
        let good = record(vec![write(0, 2), read(1, 1), read(3, 1)]);
        assert_eq!(evaluate(&NoLostWrite::default(), &good).passed, Some(true));
        let lost = record(vec![write(0, 2), read(3, 0)]);
        let InvariantResult { passed: holds, detail, .. } =
            evaluate(&NoLostWrite::default(), &lost);
        assert_eq!(holds, Some(false));
        assert_eq!(
            detail,
            "1 of 1 reads wrong; the first, sent at 3.000 s, counts 0 after 1 writes were acknowledged"
        );
    }

    #[test]
    fn unacknowledged_write_may_be_lost() {
        let with = |first| record(vec![first, write_fails(1), read(3, 1)]);
        let good = evaluate(&NoLostWrite::default(), &with(write(0, 1)));
        assert_eq!(good.passed, Some(true));
        let none = evaluate(&NoLostWrite::default(), &with(write_fails(0)));
        assert_eq!(none.passed, None, "no write was acknowledged");
    }

    #[test]
    fn inconclusive_when_all_reads_precede_the_fault() {
        let mut record = record(vec![write(0, 1), read(3, 1), write(4, 1)]);
        record.events = vec![crate::fixtures::fault(5)];
        let result = evaluate(&NoLostWrite::default(), &record);
        assert_eq!(result.passed, None, "{}", result.detail);
        record.requests.push(read(9, 1));
        assert_eq!(evaluate(&NoLostWrite::default(), &record).passed, Some(false));
    }

    #[test]
    fn inconclusive_without_reads() {
        assert_eq!(evaluate(&NoLostWrite::default(), &record(vec![write(0, 1)])).passed, None);
    }
}
