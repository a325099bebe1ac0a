//! Chooses trials for written calls.

use super::*;
use crate::call_name::CallName;

fn call(caller: &str, message: &str, after: &str, during: &str) -> ObservedCall {
    let name = CallName { message: message.into(), after: after.into(), during: during.into() };
    let (caller, callee) = (caller.to_owned(), "db".to_owned());
    ObservedCall { at: Duration::ZERO, caller, callee, name, serves_itself: false }
}

fn calls_of(sample: &[ObservedCall]) -> Vec<WriteCall> {
    SampledCalls { first_copies: vec![sample.to_vec(); 2], ..SampledCalls::default() }.of_write()
}

fn conditions(calls: &[WriteCall], is_compose: bool) -> (Vec<String>, Vec<String>) {
    let settings = TrialSettings {
        latency: Duration::ZERO,
        settle: Duration::ZERO,
        is_compose,
        has_parts: true,
        client: "user".to_owned(),
    };
    let (all, omitted) = plan(calls, &settings);
    let texts = all.into_iter().filter_map(|it| match it.condition {
        TrialCondition::Fault(text) | TrialCondition::Race(text) => Some(text),
        _ => None,
    });
    (texts.collect(), omitted)
}

#[test]
fn calls_of_a_write_recur_and_do_not_occur_while_idle() {
    let poll = call("worker", "SELECT jobs", "", "");
    let charge = call("worker", "POST /charges", "", "");
    let sample = |api| {
        vec![
            call(api, "BEGIN", "", ""),
            call(api, "UPDATE a", "", "POST /t"),
            poll.clone(),
            charge.clone(),
        ]
    };
    let first = [sample("api1"), vec![call("api1", "SELECT once", "", "POST /t")]].concat();

    let sampled = SampledCalls {
        first_copies: vec![first, sample("api1")],
        later_copies: vec![sample("api2"), Vec::new()],
        idle: vec![poll.clone()],
    };
    let found = sampled.of_write();
    let found =
        Vec::from_iter(found.iter().map(|it| (&*it.caller, &*it.message, it.is_in_request)));
    assert_eq!(found, [("*", "UPDATE a", true), ("worker", "POST /charges", false)]);
}

#[test]
fn kills_omit_reads_and_the_statements_of_a_transaction() {
    let sample = [("SELECT a", ""), ("UPDATE a", ""), ("COMMIT", "UPDATE a")];
    let sample = sample.map(|(message, after)| call("api", message, after, "POST /t"));
    let (all, omitted) = conditions(&calls_of(&sample), true);

    let kills = Vec::from_iter(all.iter().filter(|it| it.contains("killed")));
    assert_eq!(
        kills,
        ["api is killed after `COMMIT` to db", "db is killed before it responds to `COMMIT`"]
    );
    assert_eq!((all.len(), omitted.len()), (1 + 3 * 2 + 3, 0));
}

#[test]
fn limits_name_the_calls_that_they_omit() {
    let reads = ["GET a", "GET b", "GET c"].map(str::to_owned);
    let writes = ('a'..='n').map(|it| format!("SET {it}"));
    let messages = reads.into_iter().chain(writes).chain(["COMMIT".to_owned()]);
    let sample = Vec::from_iter(messages.map(|it| call("api", &it, "", "POST /t")));
    let (all, omitted) = conditions(&calls_of(&sample), false);

    assert_eq!(omitted[0], "the limit of 16 calls omits races and faults at its first 2 reads");
    assert!(
        omitted[1].contains("kills at `SET a`") && omitted[1].ends_with("`SET n`"),
        "{omitted:?}"
    );
    assert_eq!(all.iter().filter(|it| it.contains("killed")).count(), 2);
}

#[test]
fn service_that_stores_a_write_itself_is_killed_at_its_syncs() {
    let request = ObservedCall { callee: "api".to_owned(), ..call("user", "POST /t", "", "") };
    let kills = |sample: &[ObservedCall]| {
        let (all, _) = conditions(&calls_of(sample), true);
        all.into_iter().find(|it| it.contains("sync") || it.contains("user"))
    };
    assert_eq!(kills(std::slice::from_ref(&request)).unwrap(), "api is killed after sync 1");
    assert!(kills(&[call("api", "DEL cache", "", "POST /t"), request.clone()]).is_some());
    assert_eq!(kills(&[call("api", "INSERT a", "", "POST /t"), request]), None);
}

#[test]
fn reads_of_the_page_after_a_redirect_are_not_tested() {
    let page = [call("user", "GET /done", "", ""), call("api", "SELECT b", "", "GET /done")];
    let sample = [&[call("api", "SELECT a", "", "POST /t")], &page[..]].concat();
    let all = conditions(&calls_of(&sample), true).0.join("; ");
    assert!(all.contains("SELECT a") && !all.contains("SELECT b"), "{all}");
}
