//! Decides the rules on written responses.

use std::collections::BTreeSet;

use proptest::prelude::*;
use serde_json::{Value, json};
use squall_record::trial::TrialCondition::{self, Calibration, Fault, Race, Sequence};
use squall_record::trial::{KeptItems, Trial, WriteReply, WriteTrials};
use squall_record::{EffectLog, HttpResult, Outcome, WriteRule};

use crate::TrialResult::{
    self, NoEffect, OtherOutcome, Right, TooManySuccesses, Unfinished, WrongEffect,
};
use crate::{
    KeptControl, Snapshot, WriteModel, check, decided_writes, describe, find_updates, reply_shape,
};

const WRITE: &str = "POST /transfers";

fn text_snapshot(body: &str) -> Snapshot {
    let mut snapshot = Snapshot::default();
    let key = ("GET /bank".to_owned(), String::new());
    snapshot.insert(key, Some(body.as_bytes()), |name| name == "token");
    snapshot
}

fn snapshot(body: &Value) -> Snapshot {
    text_snapshot(&body.to_string())
}

fn reply(status: u16) -> WriteReply {
    let outcome = match status {
        ..400 => Outcome::Ok,
        400..500 => Outcome::Failed,
        _ => Outcome::Indeterminate,
    };
    WriteReply { request: 0, result: HttpResult::Status(status), outcome, shape: BTreeSet::new() }
}

fn trial(condition: TrialCondition, statuses: &[u16], before: &Value, after: &Value) -> Trial {
    let replies = statuses.iter().copied().map(reply).collect();
    let changes = snapshot(before).changes(&snapshot(after));
    Trial { condition, replies, changes, unread: BTreeSet::new(), last_read: 0 }
}

/// Returns a trial that changes two balances, and adds log entries. Ids and times depend on `start`.
fn transfer(
    condition: TrialCondition,
    statuses: &[u16],
    start: i64,
    ([a, b], log): ([i64; 2], &[&str]),
) -> Trial {
    let state = |a, b, log: &[&str]| {
        let log = (start..)
            .zip(log)
            .map(|(id, it)| json!({"id": id, "status": it, "at": format!("t{id}")}));
        let accounts = json!([{"name": "a", "balance": start + a}, {"name": "b", "balance": b}]);
        json!({"accounts": accounts, "log": Vec::from_iter(log)})
    };
    trial(condition, statuses, &state(0, 0, &[]), &state(a, b, log))
}

/// Returns samples in which each of the first `limit` copies moves 5, and adds one entry.
fn samples(start: i64, limit: usize) -> impl Iterator<Item = Trial> {
    (1..=4).map(move |copies: usize| {
        let statuses = Vec::from_iter((0..copies).map(|it| if it < limit { 200 } else { 409 }));
        let count = copies.min(limit);
        let amount = 5 * count as i64;
        transfer(Sequence, &statuses, start, ([-amount, amount], &vec!["done"; count]))
    })
}

fn learned(limit: usize) -> WriteTrials {
    let trials = samples(100, limit).chain(samples(200, limit)).collect();
    WriteTrials { write: WRITE.to_owned(), trials, ..WriteTrials::default() }
}

fn evaluate(write: &WriteTrials, trial: &Trial) -> TrialResult {
    WriteModel::new(write).evaluate(trial)
}

fn fault(status: u16, changes: ([i64; 2], &[&str])) -> Trial {
    transfer(Fault("db is killed".to_owned()), &[status], 300, changes)
}

fn race(statuses: [u16; 4], changes: ([i64; 2], &[&str])) -> Trial {
    transfer(Race("4 copies at once".to_owned()), &statuses, 300, changes)
}

fn log(write: WriteTrials) -> EffectLog {
    EffectLog { writes: vec![write], ..EffectLog::default() }
}

#[test]
fn write_under_a_fault_has_its_whole_effect_or_none() {
    let write = learned(4);
    for (status, balances, log, expected) in [
        (200, [-5, 5], &["done"][..], Right),
        (500, [-5, 5], &["done"], Right),
        (500, [0, 0], &[], NoEffect),
        (200, [0, 0], &[], WrongEffect),
        (500, [-5, 0], &[], WrongEffect),
        (200, [-5, 5], &[], WrongEffect),
        (200, [-10, 10], &["done"], WrongEffect),
        (500, [-5, 5], &["done", "done"], WrongEffect),
        (200, [-5, 5], &["done", "2"], WrongEffect),
        // A saga records its failure, and may try again.
        (500, [0, 0], &["failed"], OtherOutcome),
        (202, [0, 0], &["pending"], Unfinished),
        (200, [-5, 5], &["failed", "done"], Right),
        (200, [-5, 5], &["failed", "done", "done"], WrongEffect),
        (200, [0, 0], &["failed"], WrongEffect),
        (202, [0, 0], &[], WrongEffect),
    ] {
        let trial = fault(status, (balances, log));
        assert_eq!(evaluate(&write, &trial), expected, "{status} {balances:?} {log:?}");
    }
}

#[test]
fn race_has_the_effect_of_its_acknowledged_and_indeterminate_copies() {
    let done = |count| vec!["done"; count];
    for (limit, statuses, amount, count, expected) in [
        (4, [200; 4], 20, 4, Right),
        (4, [200; 4], 10, 4, WrongEffect),
        (4, [200, 409, 409, 409], 5, 1, Right),
        (4, [200, 409, 409, 409], 10, 2, WrongEffect),
        (4, [200, 500, 500, 409], 15, 3, Right),
        (4, [200, 500, 500, 409], 20, 4, WrongEffect),
        (4, [409; 4], 0, 0, NoEffect),
        (1, [409, 200, 409, 409], 5, 1, Right),
        (1, [200, 200, 409, 409], 5, 1, TooManySuccesses),
    ] {
        let trial = race(statuses, ([-amount, amount], &done(count)));
        assert_eq!(evaluate(&learned(limit), &trial), expected, "{limit} {statuses:?} {amount}");
    }

    let delete = WriteTrials { is_delete: true, ..learned(1) };
    assert_eq!(evaluate(&delete, &race([200; 4], ([-5, 5], &["done"]))), Right);
}

#[test]
fn record_of_a_failed_copy_does_not_excuse_a_lost_update() {
    let log = ["done", "failed", "done", "done"];
    for (status, amount, expected) in
        [(409, 15, Right), (409, 10, WrongEffect), (500, 10, WrongEffect), (500, 20, OtherOutcome)]
    {
        let trial = race([200, status, 200, 200], ([-amount, amount], &log));
        assert_eq!(evaluate(&learned(4), &trial), expected, "{status} {amount}");
    }
}

#[test]
fn retry_may_repeat_a_part_of_a_log() {
    let logged = |condition, start, log| transfer(condition, &[200], start, ([-5, 5], log));
    let trials = [100, 200].map(|start| logged(Sequence, start, &["started", "done"])).to_vec();
    let retried = logged(Fault(String::new()), 300, &["started", "failed", "started", "done"]);
    assert_eq!(evaluate(&WriteTrials { trials, ..WriteTrials::default() }, &retried), Right);
}

#[test]
fn record_of_a_failure_does_not_excuse_a_duplicate_in_another_list() {
    let pay = |condition, charges: usize, events: &[&str]| {
        let after = json!({"charges": vec![5; charges], "events": events});
        trial(condition, &[200], &json!({"charges": [], "events": []}), &after)
    };
    let write =
        WriteTrials { trials: vec![pay(Sequence, 1, &["paid"]); 2], ..WriteTrials::default() };
    for (charges, expected) in [(1, Right), (2, WrongEffect)] {
        assert_eq!(
            evaluate(&write, &pay(Fault(String::new()), charges, &["failed", "paid"])),
            expected
        );
    }
}

#[test]
fn unfinished_write_and_too_many_changes_are_not_checked() {
    let entries = [&["done"][..], &["failed"; 1_000]].concat();
    for (trial, reason) in [
        (fault(202, ([0, 0], &["pending"])), r#"unfinished: GET /bank has log[].status "pending""#),
        (fault(500, ([-5, 5], &entries)), "GET /bank has 2000 changes or more"),
    ] {
        let mut write = learned(4);
        write.trials.push(trial);
        let results = check(&log(write));
        assert!(results.rules.is_empty() && results.failures.is_empty(), "{results:?}");
        assert!(results.unchecked[0].reason.contains(reason), "{results:?}");
    }
}

#[test]
fn violation_counts_only_if_it_repeats_after_a_control_that_is_right() {
    let half = || fault(500, ([-5, 0], &[]));
    let failures = |later: Vec<Trial>| {
        let mut write = learned(4);
        write.trials.extend([half()].into_iter().chain(later));
        check(&log(write))
    };
    let control = |changes| transfer(Sequence, &[200], 400, changes);

    let results = failures(vec![control(([-5, 5], &["done"])), half()]);
    let [failure] = &results.failures[..] else { panic!("{results:?}") };
    assert_eq!(failure.name, "POST /transfers is atomic");
    assert_eq!(failure.detail, "POST /transfers returned 500, and part of its effect remains");
    let expected = [
        "when db is killed",
        "GET /bank   accounts.b.balance   unchanged, expected +5",
        "GET /bank   log[]                not added",
        "GET /bank   accounts.a.balance   -5 as expected",
    ];
    assert_eq!(BTreeSet::from_iter(failure.evidence.iter().map(|it| &**it)), expected.into());
    assert!(!results.rules[WRITE][&WriteRule::Atomic]);

    let once = failures(vec![control(([-5, 5], &["done"])), fault(500, ([0, 0], &[]))]);
    assert!(once.failures.is_empty() && once.unchecked[0].reason.contains("did not repeat"));
    assert!(failures(vec![half()]).failures.is_empty());
    assert!(failures(vec![control(([-5, 0], &[])), half()]).failures.is_empty());
}

#[test]
fn write_without_a_constant_effect_is_not_checked() {
    let with_samples = |logs: [&[&str]; 2]| {
        let trials = logs.map(|log| transfer(Sequence, &[200], 100, ([0, 0], log))).to_vec();
        WriteTrials { write: WRITE.to_owned(), trials, ..WriteTrials::default() }
    };
    for (write, reason) in [
        (with_samples([&[], &[]]), "no read shows"),
        (with_samples([&["done"], &["done", "done"]]), "varies"),
    ] {
        assert!(describe(&write).unwrap_err().contains(reason));
        let results = check(&log(write));
        assert!(results.rules.is_empty() && results.unchecked[0].reason.contains(reason));
    }
}

#[test]
fn error_with_the_status_of_a_success_is_not_an_acknowledgement() {
    let shape = |body: Value| reply_shape(None, body.to_string().as_bytes());
    let mut write = learned(4);
    for (id, reply) in write.trials.iter_mut().flat_map(|it| &mut it.replies).enumerate() {
        reply.shape = shape(json!({"ok": true, "id": id, "at": format!("t{id}")}));
    }
    let mut trial = fault(200, ([0, 0], &[]));
    trial.replies[0].shape = shape(json!({"ok": true, "id": 77, "at": "t1"}));
    assert_eq!(evaluate(&write, &trial), WrongEffect);
    trial.replies[0].shape = shape(json!({"ok": false, "id": 77, "at": "t1"}));
    assert_eq!(evaluate(&write, &trial), NoEffect);
}

#[test]
fn repeated_delivery_is_right_only_under_a_fault() {
    let write = WriteTrials { deliveries: ["GET /bank".to_owned()].into(), ..learned(4) };
    assert_eq!(evaluate(&write, &fault(200, ([-5, 5], &["done"; 2]))), Right);
    assert_eq!(evaluate(&write, &race([200; 4], ([-20, 20], &["done"; 5]))), WrongEffect);
}

#[test]
fn updated_field_must_change_where_it_was_returned() {
    let item = |name| json!({"id": 1, "name": name, "owner": "ann"});
    let created = Snapshot::default().changes(&snapshot(&item("tea")));
    let creation = json!({"name": "tea", "owner": "ann"});
    let update = json!({"name": "coffee", "owner": "ann"});
    let updates = find_updates([&creation, &update], &created);
    assert_eq!(Vec::from_iter(updates.iter().map(|it| &it.place.path)), ["name"]);

    let results = |name| {
        let trials = vec![trial(Calibration, &[200], &item("tea"), &item(name)); 2];
        let updates = updates.clone();
        check(&log(WriteTrials {
            write: "PUT /a".to_owned(),
            updates,
            trials,
            ..Default::default()
        }))
    };
    assert!(results("Coffee").rules["PUT /a"][&WriteRule::Visible]);
    let stale = results("tea");
    assert_eq!(stale.failures[0].detail, "GET /bank returns an old value after PUT /a");
    assert_eq!(
        stale.failures[0].evidence,
        [r#"GET /bank   name   still "tea", expected "coffee""#]
    );
}

#[test]
fn kept_items_must_not_change_unless_they_do_in_the_control() {
    let list = |items: &[(u8, &str)]| {
        let all = Vec::from_iter(items.iter().map(|(id, state)| json!({"id": id, "state": state})));
        snapshot(&json!({"count": all.len(), "items": all}))
    };
    // Item 2 is kept, and item 3 is deleted.
    let history =
        [list(&[(1, "a")]), list(&[(1, "a"), (2, "a"), (3, "a")]), list(&[(1, "a"), (2, "b")])];
    let changes = |now: &[(u8, &str)]| Snapshot::changes_to_own_items(&history, &list(now));

    assert_eq!(changes(&[(1, "c"), (2, "b"), (4, "a")]), [], "other clients have written");
    assert_eq!(changes(&[(4, "a"), (5, "a")]), [], "the items may be on another page");
    for now in
        [&[(1, "a"), (2, "a")][..], &[(1, "a")], &[(1, "a"), (2, "b"), (3, "a")], &[(4, "a")]]
    {
        let mut kept = KeptItems {
            writes: vec![WRITE.to_owned()],
            changes: changes(now),
            ..Default::default()
        };
        let results =
            |kept: &KeptItems| check(&EffectLog { kept: vec![kept.clone()], ..Default::default() });
        assert_eq!(results(&kept).failures[0].name, "GET /bank is durable", "{now:?}");
        kept.control.extend(changes(now).into_iter().map(|it| it.place));
        assert!(results(&kept).rules[WRITE][&WriteRule::Durable]);
    }
}

#[test]
fn change_of_a_kept_item_is_found_among_many_new_items() {
    let list = |state, others: usize| {
        let others = (0..others).map(|id| json!({"id": format!("a{id}"), "state": "new"}));
        snapshot(&others.chain([json!({"id": "z", "state": state})]).collect())
    };
    let history = [snapshot(&json!([])), list("paid", 0)];
    assert_eq!(Snapshot::changes_to_own_items(&history, &list("new", 1_000)).len(), 1);
}

#[test]
fn control_explains_only_the_same_kind_of_change() {
    let changes =
        |after: Value| snapshot(&json!({"state": "paid", "at": "t1"})).changes(&snapshot(&after));
    let mut control = KeptControl::default();
    control.add_effect(Snapshot::default().changes(&snapshot(&json!({"state": "new"}))));
    control.add(changes(json!({"state": "expired", "at": "t2"})));
    let explained = |control: &KeptControl, after| {
        Vec::from_iter(control.explained_places(&changes(after)).into_iter().map(|it| it.path))
    };

    assert_eq!(explained(&control, json!({"state": "expired", "at": "t3"})), ["at", "state"]);
    assert_eq!(explained(&control, json!({"state": "new"})), [""; 0]);
    assert_eq!(explained(&control, json!({"state": "archived", "at": "t1"})), ["state"]);
}

#[test]
fn kept_items_decide_only_the_writes_that_they_show() {
    let change = |key: &str| snapshot(&json!({key: 1})).changes(&snapshot(&json!({key: 2})));
    let places = |keys: &[&str]| {
        BTreeSet::from_iter(keys.iter().flat_map(|it| change(it)).map(|it| it.place))
    };
    let effects = [("pay", &["paid", "now"][..]), ("ping", &["now"]), ("vote", &["votes"])];
    let effects = effects.map(|(write, keys)| (write.to_owned(), places(keys))).into();

    let mut items =
        KeptItems { changes: change("now"), control: places(&["now"]), ..Default::default() };
    assert_eq!(decided_writes(&items, &effects), ["pay", "vote"]);
    items.changes.extend(change("votes"));
    assert_eq!(decided_writes(&items, &effects), ["vote"]);
}

#[test]
fn page_is_compared_by_its_texts_and_their_numbers() {
    let page = |votes, token| {
        text_snapshot(&format!(
            "<p title={token}>{votes} votes</p><i>{votes} days ago</i><script>f({token})</script>"
        ))
    };
    let changes = page(3, "a").changes(&page(5, "b"));
    let [change] = &changes[..] else { panic!("{changes:?}") };
    assert_eq!((&*change.place.path, &*change.value), ("the text `# votes` (its numbers)", "+2"));
}

#[test]
fn vote_changes_a_count_and_not_the_identity_of_an_item_or_a_time() {
    let poll = |votes, at: u64| json!({"at": at, "all": [{"count": votes, "option": "a"}, {"count": 9, "option": "b"}]});
    let changes = snapshot(&poll(3, 1_800_000_000)).changes(&snapshot(&poll(4, 1_800_000_002)));
    let changes = Vec::from_iter(changes.iter().map(|it| (&*it.item, &*it.value)));
    assert_eq!(changes, [("a", "+1"), ("", "1800000002")]);
}

#[test]
fn changes_have_no_credentials() {
    let body = json!([{"token": {"value": "s3cret-value"}, "note": "Bearer eyJhbGciOi"}]);
    let text = format!("{:?}", Snapshot::default().changes(&snapshot(&body)));
    assert!(text.contains("token") && !text.contains("s3cret") && !text.contains("eyJ"), "{text}");
}

fn values() -> impl Strategy<Value = Value> {
    let leaf = prop_oneof![
        any::<bool>().prop_map(Value::from),
        any::<i8>().prop_map(Value::from),
        "\\PC{0,70}".prop_map(Value::from),
        Just(Value::Null),
    ];
    leaf.prop_recursive(3, 20, 4, |inner| {
        let object = prop::collection::btree_map("id|name|[a-c]|[0-9]{3}", inner.clone(), 0..4);
        prop_oneof![
            prop::collection::vec(inner, 0..4).prop_map(Value::from),
            object.prop_map(Value::from_iter),
        ]
    })
}

proptest! {
    #[test]
    fn order_of_a_list_is_ignored(items in prop::collection::vec(values(), 0..6)) {
        let reversed = Value::from_iter(items.iter().rev().cloned());
        prop_assert_eq!(snapshot(&items.into()).changes(&snapshot(&reversed)), []);
    }

    #[test]
    fn trial_that_equals_the_samples_is_right(before in values(), after in values()) {
        let trials = vec![trial(Sequence, &[200], &before, &after); 2];
        let write = WriteTrials { trials, ..WriteTrials::default() };
        let same = trial(Fault(String::new()), &[200], &before, &after);
        prop_assert!(!evaluate(&write, &same).is_violation());

        let lost = trial(Fault(String::new()), &[200], &before, &before);
        prop_assert_eq!(evaluate(&write, &lost).is_violation(), !same.changes.is_empty());
    }
}

#[test]
fn only_row_of_a_list_is_compared_by_value_unless_it_has_an_id() {
    let values = |before: Value, after: Value| {
        Vec::from_iter(snapshot(&before).changes(&snapshot(&after)).into_iter().map(|it| it.value))
    };
    assert_eq!(values(json!([{"paid": 4}]), json!([{"paid": 7}])), ["+3"]);
    assert_eq!(values(json!([{"postId": 4}]), json!([{"postId": 7}])), ["", "", "7"]);
}
