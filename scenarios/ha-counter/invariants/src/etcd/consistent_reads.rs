//! Checks etcd's read consistency. A linearizable read or a write observes everything acknowledged
//! before it was sent. A serializable read may be stale, but must return the state at the revision
//! in its header. No read returns a value that is written later.
//!
//! No search over orders is needed, because every etcd response contains a revision, which is its
//! position in the total order. That order is valid if and only if each read returns its key's
//! value at that revision, and no operation is ordered before one that completed before it was
//! sent. This holds across keys, so it checks strict serializability, not only per-key
//! linearizability.
//!
//! Source: etcd, "KV API guarantees": strict serializability, and stale serializable reads;
//! Jepsen's report on etcd 3.4.3, whose register test is the same check without revisions.

use squall_check::prelude::*;

use crate::etcd::history::{EtcdHistory, display_value};
use crate::etcd::workload::{self, EtcdOp, EtcdOperation};

/// Linearizable etcd reads and writes observe everything acknowledged before they were sent, and
/// every read returns the state at its revision.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize, JsonSchema)]
pub struct EtcdConsistentReads;

impl InvariantCheck for EtcdConsistentReads {
    const NAME: &str = "etcd/consistent-reads";

    fn check(&self, run: &CheckedRun<'_>) -> Result<InvariantResult, String> {
        let workloads = workload::read(run)?;
        let history = EtcdHistory::new(&workloads);
        let reported = || workloads.iter().flat_map(|workload| &workload.operations);
        let answers =
            reported().filter_map(|reported| OrderedResponse::from_operation(reported, &history));
        let answers: Vec<_> = answers.collect();
        let count = |wanted: Kind| answers.iter().filter(|one| one.kind == wanted).count();
        let (reads, serializable) = (count(Kind::Read), count(Kind::Serializable));
        let (late, stale) = order(&answers);
        // Conflicting revisions mean that there is no total order.
        let breach = history.conflicts.first().cloned();
        let breach =
            breach.or_else(|| reported().find_map(|reported| read_violation(reported, &history)));
        let result = match breach.or(late) {
            Some(breach) => InvariantResult::fail(breach),
            None if reads + serializable == 0 => {
                InvariantResult::inconclusive("no read got a response")
            }
            None => InvariantResult::pass(format!(
                "{reads} linearizable and {serializable} serializable reads correct"
            )),
        };
        Ok(result
            .metric("linearizable_reads", reads)
            .metric("serializable_reads", serializable)
            .metric("stale_serializable_reads", stale))
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    Write,
    Read,
    /// A read that may be ordered before operations that completed before it was sent.
    Serializable,
}

struct OrderedResponse<'a> {
    kind: Kind,
    what: &'static str,
    revision: i64,
    operation: &'a EtcdOperation,
}

impl<'a> OrderedResponse<'a> {
    fn from_operation(reported: &'a EtcdOperation, history: &EtcdHistory<'_>) -> Option<Self> {
        let (kind, what) = match reported.op {
            EtcdOp::Put => (Kind::Write, "put"),
            EtcdOp::Cas if reported.applied == Some(false) => (Kind::Read, "compare-and-set"),
            EtcdOp::Cas => (Kind::Write, "compare-and-set"),
            EtcdOp::Get if reported.serializable => (Kind::Serializable, "read"),
            EtcdOp::Get => (Kind::Read, "read"),
            EtcdOp::Start | EtcdOp::Final => (Kind::Read, "read of all keys"),
            _ => return None,
        };
        // A write without a response gets its revision from an operation that observed it.
        let seen = || history.revision_of(&reported.key, reported.value.as_deref()?);
        let seen = (kind == Kind::Write).then(seen).flatten();
        Some(Self { kind, what, revision: reported.revision.or(seen)?, operation: reported })
    }
}

/// Checks that revision order agrees with real time. Returns the first violation and the number of
/// stale serializable reads.
fn order(answers: &[OrderedResponse<'_>]) -> (Option<String>, i64) {
    let mut sent: Vec<&OrderedResponse<'_>> = answers.iter().collect();
    sent.sort_by_key(|answer| answer.operation.from_us);
    // Only acknowledged operations have a known completion time.
    let done = answers.iter().filter(|answer| answer.operation.ok == Some(true));
    let mut done: Vec<&OrderedResponse<'_>> = done.collect();
    done.sort_by_key(|answer| answer.operation.to_us);
    let mut done = done.into_iter().peekable();
    let mut furthest: Option<&OrderedResponse<'_>> = None;
    let (mut breach, mut stale) = (None, 0);
    for answer in sent {
        let sent_us = answer.operation.from_us;
        while let Some(before) = done.next_if(|before| before.operation.to_us < sent_us) {
            if furthest.is_none_or(|furthest| furthest.revision < before.revision) {
                furthest = Some(before);
            }
        }
        let Some(before) = furthest else { continue };
        let is_behind = match answer.kind {
            Kind::Write => answer.revision <= before.revision,
            Kind::Read | Kind::Serializable => answer.revision < before.revision,
        };
        if is_behind && answer.kind == Kind::Serializable {
            stale += 1;
        } else if is_behind {
            breach.get_or_insert_with(|| {
                format!(
                    "the {} of {} that was sent at {} was done at revision {}, though a {} of {} had been answered \
                     before, at {}, with revision {}",
                    answer.what,
                    answer.operation.key,
                    seconds(sent_us),
                    answer.revision,
                    before.what,
                    before.operation.key,
                    seconds(before.operation.to_us),
                    before.revision,
                )
            });
        }
    }
    (breach, stale)
}

/// Describes how a read differs from the state at its revision, if it does.
fn read_violation(reported: &EtcdOperation, history: &EtcdHistory<'_>) -> Option<String> {
    let (at, revision) = (seconds(reported.to_us), reported.revision?);
    let one = |key: &str, value: Option<&str>, modified: i64| {
        let why = state_mismatch(history, key, value, modified, revision)
            .or_else(|| from_the_future(reported, history, value))?;
        let value = display_value(value);
        Some(format!(
            "the read of {key} at {at}, with revision {revision}, gave {value} of revision {modified}, {why}"
        ))
    };
    let key = reported.key.as_str();
    match (reported.op, reported.applied) {
        (EtcdOp::Get, _) => one(key, reported.value.as_deref(), reported.modified?),
        (EtcdOp::Cas, Some(false)) if reported.if_mod == reported.modified => Some(format!(
            "the compare-and-set of {key} at {at} failed though revision {} matches its condition",
            reported.modified?
        )),
        (EtcdOp::Cas, Some(false)) => one(key, reported.found.as_deref(), reported.modified?),
        (EtcdOp::Cas, Some(true)) => {
            let (modified, _) = history.at(key, revision.saturating_sub(1))?;
            let asked = reported.if_mod?;
            (modified != asked && !history.leased.contains(key)).then(|| {
                format!(
                    "the compare-and-set of {key} at {at} was applied at revision {revision} for revision \
                     {asked}, but {key} was of revision {modified}"
                )
            })
        }
        (EtcdOp::Start | EtcdOp::Final, _) => history.keys.keys().find_map(|key| {
            let (value, modified) = reported.state_of(key);
            one(key, value, modified)
        }),
        _ => None,
    }
}

fn state_mismatch(
    history: &EtcdHistory<'_>,
    key: &str,
    value: Option<&str>,
    modified: i64,
    revision: i64,
) -> Option<String> {
    if modified > revision {
        return Some("which is a later revision".to_owned());
    }
    let (is, known) = history.at(key, revision)?;
    let is_right = match (value, known) {
        (Some(_), Some(_)) => is == modified && value == known,
        (None, None) => true,
        // A leased key can expire before the watch reports it.
        (None, Some(_)) => history.leased.contains(key),
        (Some(_), None) => false,
    };
    (!is_right).then(|| format!("but it was {} of revision {is}", display_value(known)))
}

fn from_the_future(
    reported: &EtcdOperation,
    history: &EtcdHistory<'_>,
    value: Option<&str>,
) -> Option<String> {
    let write = history.writes.get(value?)?;
    (reported.to_us < write.from_us)
        .then(|| format!("which was not sent before {}", seconds(write.from_us)))
}

#[cfg(test)]
mod tests {
    use squall_check::fixtures::evaluate;

    use super::*;
    use crate::etcd::fixtures::*;

    fn run_check(more: &[(u64, u64, LineFields)]) -> InvariantResult {
        let mut log = EtcdLogBuilder::new();
        log.start("aa", 1, &[]);
        for (from_s, to_s, output) in more {
            log.add(*from_s, *to_s, output.clone());
        }
        evaluate(&EtcdConsistentReads, &log.record())
    }

    fn failure_detail(more: &[(u64, u64, LineFields)]) -> String {
        let result = run_check(more);
        assert_eq!(result.passed, Some(false), "{}", result.detail);
        result.detail
    }

    #[test]
    fn passes_when_each_read_returns_the_value_written_at_its_revision() {
        let good = run_check(&[
            (1, 2, put("k0", "aa-0", 2)),
            (3, 6, won_cas("k0", "aa-1", 2, 3)),
            (4, 5, get("k0", "aa-0", 2, 2)),
            (4, 5, get("k0", "aa-1", 3, 3)),
            (7, 8, lost_cas("k0", 2, ("aa-1", 3), 3)),
            (7, 8, absent("k1", 3)),
            (9, 10, failed("k1", "aa-2", None)),
            (20, 21, get("k1", "aa-2", 4, 4)),
            (22, 23, finally(&[("k0", "aa-1", 3, 2), ("k1", "aa-2", 4, 1)], 4)),
        ]);
        assert_eq!(good.passed, Some(true), "{}", good.detail);
        assert_eq!(good.metrics["linearizable_reads"], 7);
    }

    #[test]
    fn only_serializable_reads_may_be_stale() {
        let writes = [(1, 2, put("k0", "aa-0", 2)), (3, 4, put("k0", "aa-1", 3))];
        let old = get("k0", "aa-0", 2, 2);
        let with = |output: LineFields| [&writes[..], &[(5, 6, output)]].concat();
        let detail = failure_detail(&with(old.clone()));
        assert_eq!(
            detail,
            "the read of k0 that was sent at 5.000 s was done at revision 2, though a put of k0 had been \
             answered before, at 4.000 s, with revision 3"
        );
        let stale = run_check(&with(serializable(old)));
        assert_eq!(stale.passed, Some(true), "{}", stale.detail);
        assert_eq!(stale.metrics["stale_serializable_reads"], 1);
        // A serializable read must still match the revision in its header.
        failure_detail(&with(serializable(get("k0", "aa-0", 2, 3))));
        failure_detail(&with(serializable(get("k0", "aa-1", 3, 2))));
        failure_detail(&with(serializable(absent("k0", 2))));
        failure_detail(&with(absent("k0", 3)));
    }

    #[test]
    fn fails_when_a_later_operation_has_an_older_revision_even_on_another_key() {
        let detail = failure_detail(&[(1, 2, put("k0", "aa-0", 3)), (3, 4, put("k1", "aa-1", 2))]);
        assert!(detail.starts_with("the put of k1 that was sent at 3.000 s"), "{detail}");
        failure_detail(&[(1, 2, put("k0", "aa-0", 2)), (3, 4, absent("k1", 1))]);
        // An indeterminate write is ordered before a write that completed before it was sent.
        failure_detail(&[
            (1, 2, put("k0", "aa-0", 3)),
            (3, 4, failed("k1", "aa-1", None)),
            (5, 6, get("k1", "aa-1", 2, 3)),
        ]);
    }

    #[test]
    fn fails_on_read_of_a_future_write() {
        let future = serializable(get("k0", "aa-0", 2, 2));
        let detail = failure_detail(&[(1, 2, future), (3, 4, put("k0", "aa-0", 2))]);
        assert!(detail.ends_with("not sent before 3.000 s"), "{detail}");
    }

    #[test]
    fn fails_on_conflicting_revisions() {
        failure_detail(&[(1, 2, put("k0", "aa-0", 2)), (1, 2, get("k0", "aa-1", 2, 2))]);
    }

    #[test]
    fn compare_and_set_must_respect_its_condition() {
        let writes = [(1, 2, put("k0", "aa-0", 2)), (3, 4, put("k0", "aa-1", 3))];
        let with = |output: LineFields| [&writes[..], &[(5, 6, output)]].concat();
        failure_detail(&with(won_cas("k0", "aa-2", 2, 4)));
        failure_detail(&with(lost_cas("k0", 3, ("aa-1", 3), 3)));
        failure_detail(&with(lost_cas("k0", 9, ("aa-0", 2), 3)));
        assert_eq!(run_check(&with(won_cas("k0", "aa-2", 3, 4))).passed, Some(true));
    }

    #[test]
    fn inconclusive_without_reads() {
        assert_eq!(evaluate(&EtcdConsistentReads, &EtcdLogBuilder::new().record()).passed, None);
    }
}
