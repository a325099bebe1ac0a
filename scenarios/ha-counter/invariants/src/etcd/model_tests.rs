//! Property tests on histories from a correct etcd model. The etcd invariants must pass on each
//! history, and fail once a line is corrupted. The histories contain every kind of response,
//! including indeterminate ones. If the revision-based check passes, brute-force linearizability
//! checking must pass too.

use std::collections::BTreeMap;

use proptest::prelude::*;
use squall_check::Invariant;

use super::workload::{EtcdOp, read};
use crate::etcd::fixtures::*;
use crate::{EtcdConsistentReads, EtcdDurable, EtcdWatchComplete};

/// Random inputs for one operation: kind, key, time from send to effect, time from effect to
/// response, and a random byte.
type OperationInput = (u8, u8, u64, u64, u8);

fn inputs() -> impl Strategy<Value = Vec<OperationInput>> {
    prop::collection::vec((0..9_u8, 0..3_u8, 0..30_u64, 0..30_u64, any::<u8>()), 1..60)
}

type Lines = Vec<(u64, u64, LineFields)>;

/// The value, revision and version of each key.
type State = BTreeMap<String, (String, i64, i64)>;

struct Etcd {
    revision: i64,
    state: State,
    /// The state at each revision, indexed by revision.
    past: Vec<State>,
    lines: Lines,
}

impl Etcd {
    fn write(&mut self, key: &str, value: &str) -> i64 {
        self.revision += 1;
        let version = self.state.get(key).map_or(0, |(_, _, version)| *version);
        let now = (value.to_owned(), self.revision, version + 1);
        self.state.insert(key.to_owned(), now);
        self.past.push(self.state.clone());
        self.revision
    }

    fn log(&mut self, from: u64, to: u64, output: LineFields) {
        self.lines.push((from, to, output));
    }

    fn event(&mut self, at: u64, key: &str, cut: bool) {
        let (value, modified, version) = self.state[key].clone();
        self.log(at, at, event(key, &value, modified, version));
        if cut {
            self.log(at, at, watch(modified + 1));
        }
    }
}

fn get_response(state: &State, key: &str, revision: i64) -> LineFields {
    match state.get(key) {
        Some((value, modified, _)) => get(key, value, *modified, revision),
        None => absent(key, revision),
    }
}

/// Returns the workload's log for a run against a correct etcd.
fn sound(inputs: &[OperationInput]) -> Lines {
    let mut etcd = Etcd {
        revision: 1,
        state: State::new(),
        past: vec![State::new(), State::new()],
        lines: vec![(0, 0, watch(2))],
    };
    for (n, (what, key, before, after, chance)) in inputs.iter().enumerate() {
        let at = 100 + 10 * n as u64;
        let (from, to) = (at - before, at + after);
        let (key, value) = (format!("k{key}"), format!("aa-{n}"));
        let modified = etcd.state.get(&key).map_or(0, |(_, modified, _)| *modified);
        match what {
            0..2 => {
                let revision = etcd.write(&key, &value);
                etcd.log(from, to, put(&key, &value, revision));
                etcd.event(at, &key, chance % 4 == 0);
            }
            2 => {
                let revision = etcd.write(&key, &value);
                etcd.log(from, to, won_cas(&key, &value, modified, revision));
                etcd.event(at, &key, chance % 4 == 0);
            }
            3 => {
                let now = get_response(&etcd.state, &key, etcd.revision);
                match etcd.state.get(&key).cloned() {
                    Some((found, modified, _)) => {
                        let lost = lost_cas(&key, modified + 1, (&found, modified), etcd.revision);
                        etcd.log(from, to, lost);
                    }
                    None => etcd.log(from, to, now),
                }
            }
            4 => {
                etcd.write(&key, &value);
                etcd.log(from, to, failed(&key, &value, None));
                etcd.event(at, &key, chance % 4 == 0);
            }
            5 => {
                let ok = (chance % 2 == 0).then_some(false);
                etcd.log(from, to, failed(&key, &value, ok));
            }
            6 => {
                let old = 1 + i64::from(*chance) % etcd.revision;
                let output = get_response(&etcd.past[old as usize], &key, old);
                etcd.log(at, at + 40, serializable(output));
            }
            _ => {
                let output = get_response(&etcd.state, &key, etcd.revision);
                etcd.log(from, to, output);
            }
        }
    }
    let at = 200 + 10 * inputs.len() as u64;
    let revision = etcd.write("end", "aa-end");
    etcd.log(at, at + 1, put("end", "aa-end", revision));
    etcd.event(at + 1, "end", false);
    let kvs = etcd.state.iter();
    let kvs: Vec<_> = kvs
        .map(|(key, (value, modified, version))| (&**key, &**value, *modified, *version))
        .collect();
    let last = finally(&kvs, revision);
    etcd.log(at + 2, at + 3, last);
    etcd.log(at + 4, at + 4, end(true));
    etcd.lines
}

fn build_log(lines: &Lines) -> EtcdLogBuilder {
    let mut log = EtcdLogBuilder::new();
    log.start("aa", 1, &[]);
    for (from, to, output) in lines {
        log.add(*from, *to, output.clone());
    }
    log
}

fn run_check(lines: &Lines, invariant: impl Into<Invariant>) -> (Option<bool>, String) {
    let result =
        squall_check::check_invariants(&[invariant.into()], &build_log(lines).record()).remove(0);
    (result.passed, result.detail)
}

/// Returns the indexes of all watch events except the last.
fn events(lines: &Lines) -> Vec<usize> {
    let all = lines.iter().enumerate();
    let events = all.filter(|(_, (_, _, (_, rest)))| rest.contains(r#""op":"event""#));
    let mut events: Vec<_> = events.map(|(place, _)| place).collect();
    events.pop();
    events
}

/// Returns true if each key's history is linearizable, ignoring revisions.
fn is_linear(lines: &Lines) -> bool {
    let workloads = read(&build_log(lines).record()).unwrap();
    let reported = workloads.iter().flat_map(|workload| &workload.operations);
    let mut keys: BTreeMap<&str, Vec<_>> = BTreeMap::new();
    for reported in reported.filter(|reported| reported.ok != Some(false)) {
        let (is_write, value) = match reported.op {
            EtcdOp::Put => (true, &reported.value),
            EtcdOp::Cas if reported.applied == Some(true) => (true, &reported.value),
            EtcdOp::Cas => (false, &reported.found),
            EtcdOp::Get if !reported.serializable => (false, &reported.value),
            _ => continue,
        };
        let to_us = if reported.ok == Some(true) { reported.to_us } else { u64::MAX };
        keys.entry(&reported.key).or_default().push(((reported.from_us, to_us), is_write, value));
    }
    keys.values().all(|history| {
        let spans: Vec<(u64, u64)> = history.iter().map(|(span, ..)| *span).collect();
        squall_check::fixtures::is_linearizable(&None, &spans, |state, at| {
            let (_, is_write, value) = history[at];
            (is_write || *state == value).then_some(value)
        })
    })
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn correct_etcd_history_passes(inputs in inputs()) {
        let lines = sound(&inputs);
        for invariant in [Invariant::from(EtcdDurable), EtcdWatchComplete.into(), EtcdConsistentReads.into()] {
            let name = invariant.name();
            let (holds, detail) = run_check(&lines, invariant);
            prop_assert_eq!(holds, Some(true), "{}: {}", name, detail);
        }
        prop_assert!(is_linear(&lines));
    }

    #[test]
    fn lost_duplicated_or_reordered_event_is_detected(
        inputs in inputs(), which in any::<prop::sample::Index>(), how in 0..3,
    ) {
        let mut lines = sound(&inputs);
        let events = events(&lines);
        prop_assume!(events.len() > 1);
        let at = which.index(events.len() - 1);
        match how {
            0 => drop(lines.remove(events[at])),
            1 => lines.insert(events[at + 1], lines[events[at]].clone()),
            _ => lines.swap(events[at], events[at + 1]),
        }
        prop_assert_eq!(run_check(&lines, EtcdWatchComplete).0, Some(false));
    }

    #[test]
    fn lost_acknowledged_write_is_detected(
        inputs in inputs(), which in any::<prop::sample::Index>(),
    ) {
        let mut lines = sound(&inputs);
        let keys: Vec<String> = (0..3).map(|n| format!("k{n}")).collect();
        let is_kept = |key: &&String| {
            let name = format!(r#""key":"{key}""#);
            lines.iter().any(|(_, _, (ok, rest))| {
                *ok == Some(true) && rest.contains(r#""op":"put""#) && rest.contains(&name)
            })
        };
        let kept: Vec<&String> = keys.iter().filter(is_kept).collect();
        prop_assume!(!kept.is_empty());
        let lost = kept[which.index(kept.len())].clone();
        let place = lines.len() - 2;
        let (ok, rest) = &lines[place].2;
        let other = rest.replace(&format!(r#"["{lost}","#), r#"["other","#);
        lines[place].2 = (*ok, other);
        prop_assert_eq!(run_check(&lines, EtcdDurable).0, Some(false));
        prop_assert_eq!(run_check(&lines, EtcdConsistentReads).0, Some(false));
    }

    /// Replaces one read's response with another's. If the invariant still passes, the history must
    /// be linearizable.
    #[test]
    fn passing_history_is_linearizable(
        inputs in inputs(), which in any::<prop::sample::Index>(), other in any::<prop::sample::Index>(),
    ) {
        let mut lines = sound(&inputs);
        let is_read = |line: &(u64, u64, LineFields)| {
            line.2.1.contains(r#""op":"get""#) && !line.2.1.contains("serializable")
        };
        let reads: Vec<usize> = (0..lines.len()).filter(|at| is_read(&lines[*at])).collect();
        prop_assume!(!reads.is_empty());
        let (one, two) = (reads[which.index(reads.len())], reads[other.index(reads.len())]);
        lines[one].2 = lines[two].2.clone();
        if run_check(&lines, EtcdConsistentReads).0 == Some(true) {
            prop_assert!(is_linear(&lines));
        }
    }
}
