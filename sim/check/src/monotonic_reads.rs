//! Checks monotonic reads of a growing count: a read sent after another completed returns at least
//! the same count.
//!
//! The client reads the count as its `value`.
//!
//! Source: the "monotonic reads" consistency model. It detects reads of uncommitted rows that are
//! later rolled back, and lagging replicas.

use crate::prelude::*;

/// The count that `reads` reads never decreases.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize, JsonSchema)]
pub struct MonotonicReads(pub Counted);

impl InvariantCheck for MonotonicReads {
    const NAME: &str = "monotonic-reads";

    fn check(&self, run: &CheckedRun<'_>) -> Result<InvariantResult, String> {
        let reads = requests::client_requests(run, &self.0.reads).filter(|read| read.is_ok());
        let seen = reads.filter_map(|read| Some((read.ended_us(), read.value?)));
        let mut seen: Vec<(u64, i64)> = seen.collect();
        seen.sort_unstable();
        // Replace each value with the running maximum, in response order.
        let mut most = i64::MIN;
        for (_, value) in &mut seen {
            most = most.max(*value);
            *value = most;
        }
        Ok(requests::check_reads(run, &self.0, |read, value| {
            let before = seen.partition_point(|(at, _)| *at <= read.sent_us);
            let most = seen[..before].last().map_or(value, |(_, most)| *most);
            (value < most).then(|| format!("after {most} were seen"))
        }))
    }

    fn bind(&mut self, needs: &mut InvariantRequirements<'_>) {
        self.0.bind(needs);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixtures::{evaluate, read, record};

    #[test]
    fn fails_when_count_decreases() {
        let good = record(vec![read(0, 1), read(2, 1), read(4, 3)]);
        assert_eq!(evaluate(&MonotonicReads::default(), &good).passed, Some(true));
        let back = record(vec![read(0, 2), read(2, 1)]);
        let InvariantResult { passed: holds, detail, .. } =
            evaluate(&MonotonicReads::default(), &back);
        assert_eq!(holds, Some(false));
        assert!(detail.ends_with("counts 1 after 2 were seen"), "{detail}");
    }
}
