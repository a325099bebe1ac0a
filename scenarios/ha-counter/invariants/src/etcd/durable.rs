//! Checks etcd's durability: every acknowledged write is its key's final value or was overwritten
//! later, each revision identifies one change, and every value was written by a client.
//!
//! Source: etcd, "KV API guarantees": a completed operation is durable, and revisions are unique;
//! Jepsen's report on etcd 3.4.3, whose set and append tests look for lost writes.

use squall_check::prelude::*;

use crate::etcd::history::{EtcdHistory, display_value};
use crate::etcd::workload::{self, EtcdOp, EtcdOperation};

/// Every write that etcd acknowledged is present at the end or was overwritten, each revision
/// identifies one change, and no read returns a value that was never written.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize, JsonSchema)]
pub struct EtcdDurable;

impl InvariantCheck for EtcdDurable {
    const NAME: &str = "etcd/durable";

    fn check(&self, run: &CheckedRun<'_>) -> Result<InvariantResult, String> {
        let workloads = workload::read(run)?;
        let history = EtcdHistory::new(&workloads);
        let reported = workloads.iter().flat_map(|workload| &workload.operations);
        let finals: Vec<&EtcdOperation> =
            reported.filter(|reported| reported.op == EtcdOp::Final).collect();
        let acknowledged = history.acknowledged().count();
        let lost = || finals.iter().find_map(|reported| lost(&history, reported));
        let result = if let Some(first) = history.conflicts.first() {
            let more = match history.conflicts.len() - 1 {
                0 => String::new(),
                more => format!("; {more} more conflicts"),
            };
            InvariantResult::fail(format!("the history is inconsistent: {first}{more}"))
        } else if let Some(lost) = lost() {
            InvariantResult::fail(lost)
        } else if acknowledged == 0 {
            InvariantResult::inconclusive("no write was acknowledged")
        } else if finals.is_empty() {
            InvariantResult::inconclusive("no workload process completed its final read")
        } else {
            InvariantResult::pass(format!(
                "{acknowledged} of {acknowledged} acknowledged writes kept or overwritten"
            ))
        };
        Ok(result.metric("acknowledged_writes", acknowledged))
    }
}

/// Describes an acknowledged write that is missing from a later read of all keys.
fn lost(history: &EtcdHistory<'_>, read: &EtcdOperation) -> Option<String> {
    let before = history.acknowledged();
    let mut before = before.filter(|(_, _, write)| write.to_us < read.from_us);
    before.find_map(|(value, acknowledged, write)| {
        let key = write.key.as_str();
        let (is, modified) = read.state_of(key);
        let is_kept = match modified {
            0 => history.leased.contains(key),
            _ => modified >= acknowledged,
        };
        (!is_kept).then(|| {
            format!(
                "{key} = {value} was acknowledged with revision {acknowledged} at {}; at {}, with revision {}, {key} \
                 is {} of revision {modified}",
                seconds(write.to_us),
                seconds(read.to_us),
                read.revision.unwrap_or_default(),
                display_value(is),
            )
        })
    })
}

#[cfg(test)]
mod tests {
    use squall_check::fixtures::evaluate;

    use super::*;
    use crate::etcd::fixtures::*;

    fn run_check(more: &[LineFields]) -> InvariantResult {
        let mut log = EtcdLogBuilder::new();
        log.start("aa", 1, &[]);
        for (output, at) in more.iter().zip(1..) {
            log.add(2 * at, 2 * at + 1, output.clone());
        }
        evaluate(&EtcdDurable, &log.record())
    }

    fn failure_detail(more: &[LineFields]) -> String {
        let result = run_check(more);
        assert_eq!(result.passed, Some(false), "{}", result.detail);
        result.detail
    }

    #[test]
    fn passes_when_writes_are_present_or_overwritten() {
        let good = [
            put("k0", "aa-0", 2),
            put("k1", "aa-1", 3),
            failed("k1", "aa-2", None),
            won_cas("k0", "aa-3", 2, 5),
            attach("lease-1", "aa-4", 6, 77),
            finally(&[("k0", "aa-3", 5, 2), ("k1", "aa-2", 4, 2)], 7),
            end(true),
        ];
        let good = run_check(&good);
        assert_eq!(good.passed, Some(true), "{}", good.detail);
        assert_eq!(good.metrics["acknowledged_writes"], 4);
    }

    #[test]
    fn fails_on_lost_write() {
        let writes = [put("k0", "aa-0", 2), put("k0", "aa-1", 3)];
        let old = finally(&[("k0", "aa-0", 2, 1)], 4);
        let detail = failure_detail(&[writes[0].clone(), writes[1].clone(), old, end(true)]);
        assert_eq!(
            detail,
            "k0 = aa-1 was acknowledged with revision 3 at 5.000 s; at 7.000 s, with revision 4, k0 is aa-0 \
             of revision 2"
        );
        failure_detail(&[writes[0].clone(), finally(&[], 4), end(true)]);
    }

    #[test]
    fn write_sent_after_final_read_is_not_reported_as_lost() {
        let first = [put("k0", "aa-0", 2), finally(&[("k0", "aa-0", 2, 1)], 2)];
        let later = [put("k0", "aa-1", 3), put("k1", "aa-2", 4)];
        assert_eq!(run_check(&[first, later].concat()).passed, Some(true));
    }

    #[test]
    fn fails_on_conflicting_revisions() {
        failure_detail(&[put("k0", "aa-0", 2), put("k1", "aa-1", 2)]);
        failure_detail(&[put("k0", "aa-0", 2), event("k0", "aa-9", 2, 1)]);
        let detail = failure_detail(&[put("k0", "aa-0", 2), event("k0", "aa-0", 3, 1)]);
        assert!(detail.contains("acknowledged with 2"), "{detail}");
    }

    #[test]
    fn fails_on_value_that_was_never_written() {
        let refused = [failed("k0", "aa-0", Some(false)), get("k0", "aa-0", 2, 2)];
        let detail = failure_detail(&refused);
        assert!(detail.contains("a write that failed"), "{detail}");
        failure_detail(&[get("k0", "aa-9", 2, 2), end(true)]);
        failure_detail(&[put("k0", "aa-0", 2), get("k1", "aa-0", 3, 3)]);
        // A workload that was killed may have sent a write without logging it.
        assert_eq!(run_check(&[get("k0", "aa-9", 2, 2)]).passed, None);
    }

    #[test]
    fn inconclusive_without_final_read() {
        let open = run_check(&[put("k0", "aa-0", 2)]);
        assert_eq!((open.passed, open.metrics["acknowledged_writes"]), (None, 1));
        assert_eq!(run_check(&[finally(&[], 1)]).passed, None);
        assert_eq!(evaluate(&EtcdDurable, &EtcdLogBuilder::new().record()).passed, None);
    }
}
