//! Checks that an etcd watch delivers every change exactly once, in revision order, with the
//! written value, across reconnects.
//!
//! A missing event is detected in two ways: a write that was acknowledged or observed by a read has
//! no event, or a key's version numbers have a gap.
//!
//! Source: etcd, "KV API guarantees", Watch APIs: ordered, unique, reliable, atomic, resumable,
//! bookmarkable; Jepsen's report on etcd 3.4.3, whose watch test found no missing events.

use std::ops::Bound::{Excluded, Included};

use squall_check::prelude::*;

use crate::etcd::history::EtcdHistory;
use crate::etcd::workload::{self, EtcdOp, EtcdOperation, EtcdWorkloadProcess};

/// An etcd watch delivers every change exactly once, in order, with the written value, across
/// reconnects.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize, JsonSchema)]
pub struct EtcdWatchComplete;

impl InvariantCheck for EtcdWatchComplete {
    const NAME: &str = "etcd/watch-complete";

    fn check(&self, run: &CheckedRun<'_>) -> Result<InvariantResult, String> {
        let workloads = workload::read(run)?;
        let history = EtcdHistory::new(&workloads);
        let (mut events, mut resumes) = (0, 0);
        let (mut breach, mut open) = (None, None);
        for workload in &workloads {
            let watch = Watch::follow(workload, &history);
            events += watch.events;
            resumes += watch.begun.saturating_sub(1);
            breach = breach.or_else(|| watch.violation.clone());
            breach = breach.or_else(|| watch.missing(&history));
            open = open.or_else(|| watch.inconclusive_reason(workload));
        }
        let result = match (breach, open) {
            (Some(breach), _) => InvariantResult::fail(breach),
            (None, Some(open)) => InvariantResult::inconclusive(open),
            (None, None) if events == 0 => {
                InvariantResult::inconclusive("the watch delivered no events")
            }
            (None, None) => InvariantResult::pass(format!(
                "{events} events in order, none missing, resumed {resumes} times"
            )),
        };
        Ok(result.metric("events", events).metric("resumes", resumes))
    }
}

#[derive(Default)]
struct Watch<'a> {
    /// Revision of the initial read. The watch starts at the next revision.
    after: i64,
    /// Highest revision that the watch has delivered.
    last: i64,
    delivered: BTreeMap<(i64, &'a str), Option<&'a str>>,
    versions: BTreeMap<&'a str, i64>,
    events: i64,
    begun: i64,
    /// Whether compaction canceled the watch, so that it resumed at a later revision.
    has_hole: bool,
    violation: Option<String>,
}

impl<'a> Watch<'a> {
    fn follow(workload: &'a EtcdWorkloadProcess, history: &EtcdHistory<'a>) -> Self {
        let mut watch =
            Self { after: workload.revision, last: workload.revision, ..Self::default() };
        let mut canceled = false;
        for reported in &workload.operations {
            match (reported.op, reported.ok) {
                (EtcdOp::Canceled, _) => canceled = true,
                (EtcdOp::Start, Some(true)) => {
                    let kvs = reported.kvs.iter().flatten();
                    let versions = kvs.map(|(key, .., version)| (&**key, *version));
                    watch.versions = versions.collect();
                }
                (EtcdOp::Watch, Some(true)) => {
                    let before = reported.from.unwrap_or_default().saturating_sub(1);
                    watch.begun += 1;
                    watch.has_hole |= canceled && before > watch.last;
                    canceled = false;
                }
                (EtcdOp::Event, Some(true)) => watch.event(reported, history),
                _ => {}
            }
        }
        watch
    }

    fn event(&mut self, event: &'a EtcdOperation, history: &EtcdHistory<'_>) {
        self.events += 1;
        let (key, value) = (event.key.as_str(), event.value.as_deref());
        let modified = event.modified.unwrap_or_default();
        let version = event.version.unwrap_or_default();
        if self.violation.is_none()
            && let Some(wrong) = self.event_violation(event, modified, version, history)
        {
            let at = seconds(event.to_us);
            self.violation =
                Some(format!("the event of revision {modified} of {key} at {at} {wrong}"));
        }
        self.delivered.insert((modified, key), value);
        let version = if value.is_some() { version } else { 0 };
        self.versions.insert(key, version);
        self.last = self.last.max(modified);
    }

    fn event_violation(
        &self,
        event: &EtcdOperation,
        modified: i64,
        version: i64,
        history: &EtcdHistory<'_>,
    ) -> Option<String> {
        let key = event.key.as_str();
        if self.delivered.contains_key(&(modified, key)) {
            return Some("was already delivered".to_owned());
        }
        if modified < self.last || modified <= self.after {
            return Some(format!("comes after that of revision {}", self.last));
        }
        let Some(value) = event.value.as_deref() else {
            let is_leased = history.leased.contains(key);
            return (!is_leased).then(|| "reports a deletion that no client requested".to_owned());
        };
        let before = self.versions.get(key).copied().unwrap_or(0);
        if version != before + 1 && !self.has_hole {
            return Some(format!("has version {version}, the one before had {before}"));
        }
        if let Some(why) = history.write_conflict(key, value, modified) {
            return Some(format!("reports that {why}"));
        }
        let write = history.writes.get(value)?;
        (event.to_us < write.from_us).then(|| format!("reports {value}, which was written later"))
    }

    /// Describes a change that the watch skipped although it delivered later ones.
    fn missing(&self, history: &EtcdHistory<'_>) -> Option<String> {
        if self.has_hole {
            return None;
        }
        let changes = history.keys.iter().flat_map(|(key, changes)| {
            let within = changes.range((Excluded(self.after), Included(self.last)));
            within.map(move |(revision, value)| (*revision, *key, *value))
        });
        let reported = |(revision, key, value): &(i64, &str, _)| {
            self.delivered.get(&(*revision, *key)) == Some(value)
        };
        let missing: Vec<_> = changes.filter(|change| !reported(change)).collect();
        let (revision, key, value) = *missing.iter().min()?;
        let value = value.unwrap_or("gone");
        Some(format!(
            "the watch delivered the events after revision {} up to {} but not that {key} became {value} at revision \
             {revision}; {} more are missing",
            self.after,
            self.last,
            missing.len() - 1
        ))
    }

    /// Returns the reason why the check is inconclusive for this watch, if any.
    fn inconclusive_reason(&self, workload: &EtcdWorkloadProcess) -> Option<String> {
        if self.has_hole {
            return Some(
                "the watch could not resume at its last revision because of compaction".to_owned(),
            );
        }
        let last = self.last;
        (workload.ended == Some(false))
            .then(|| format!("the watch had not caught up at the end, at revision {last}"))
    }
}

#[cfg(test)]
mod tests {
    use squall_check::fixtures::evaluate;

    use super::*;
    use crate::etcd::fixtures::*;

    fn run_check(more: &[LineFields]) -> InvariantResult {
        let mut log = EtcdLogBuilder::new();
        log.start("aa", 5, &[("k0", "zz-0", 4, 3)]);
        log.add(0, 0, watch(6));
        for (output, at) in more.iter().zip(1..) {
            log.add(at, at, output.clone());
        }
        evaluate(&EtcdWatchComplete, &log.record())
    }

    fn failure_detail(more: &[LineFields]) -> String {
        let result = run_check(more);
        assert_eq!(result.passed, Some(false), "{}", result.detail);
        result.detail
    }

    #[test]
    fn passes_on_ordered_events_across_a_reconnect() {
        let good = [
            put("k0", "aa-0", 6),
            failed("k1", "aa-1", None),
            event("k0", "aa-0", 6, 4),
            event("k1", "aa-1", 7, 1),
            watch(8),
            attach("lease-1", "aa-2", 9, 77),
            event("lease-1", "aa-2", 9, 1),
            gone("lease-1", 11),
            put("end", "aa-3", 12),
            event("end", "aa-3", 12, 1),
            end(true),
        ];
        let good = run_check(&good);
        assert_eq!(good.passed, Some(true), "{}", good.detail);
        assert_eq!((good.metrics["events"], good.metrics["resumes"]), (5, 1));
    }

    #[test]
    fn fails_on_missing_event() {
        let detail = failure_detail(&[
            put("k1", "aa-0", 6),
            put("k0", "aa-1", 7),
            event("k0", "aa-1", 7, 4),
        ]);
        assert_eq!(
            detail,
            "the watch delivered the events after revision 5 up to 7 but not that k1 became aa-0 at \
             revision 6; 0 more are missing"
        );
        // The version gap reveals a write that no other operation observed.
        failure_detail(&[put("k0", "aa-1", 9), event("k0", "aa-1", 9, 5)]);
        // This write was observed only by a read.
        let seen = [failed("k1", "aa-0", None), get("k1", "aa-0", 6, 6)];
        let later = [put("k0", "aa-1", 7), event("k0", "aa-1", 7, 4)];
        failure_detail(&[seen, later].concat());
    }

    #[test]
    fn fails_on_duplicate_or_reordered_event() {
        let (six, seven) = (event("k0", "aa-0", 6, 4), event("k1", "aa-1", 7, 1));
        let writes = [put("k0", "aa-0", 6), put("k1", "aa-1", 7)];
        let with = |events: &[LineFields]| [&writes, events].concat();
        assert_eq!(run_check(&with(&[six.clone(), seven.clone()])).passed, Some(true));
        assert!(
            failure_detail(&with(&[six.clone(), watch(7), six.clone(), seven.clone()]))
                .contains("already delivered")
        );
        failure_detail(&with(&[seven, six]));
        failure_detail(&[event("k0", "zz-0", 4, 3)]);
    }

    #[test]
    fn fails_when_event_differs_from_the_write() {
        let write = put("k0", "aa-0", 6);
        failure_detail(&[write.clone(), event("k0", "aa-0", 7, 4)]);
        failure_detail(&[write.clone(), event("k1", "aa-0", 6, 1)]);
        failure_detail(&[failed("k0", "aa-0", Some(false)), event("k0", "aa-0", 6, 4)]);
        failure_detail(&[gone("k0", 6)]);
        failure_detail(&[event("k0", "aa-0", 6, 4), put("k0", "aa-0", 6)]);
    }

    #[test]
    fn inconclusive_when_watch_lags_or_is_compacted() {
        let late = [put("k0", "aa-0", 6), event("k0", "aa-0", 6, 4), put("k0", "aa-1", 7)];
        assert_eq!(run_check(&late).passed, Some(true));
        assert_eq!(run_check(&[&late[..], &[end(false)]].concat()).passed, None);
        let hole = [canceled(), watch(9), put("k0", "aa-1", 9), event("k0", "aa-1", 9, 9)];
        assert_eq!(run_check(&hole).passed, None);
        assert_eq!(run_check(&[]).passed, None);
    }
}
