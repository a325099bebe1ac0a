//! The result of an experiment as a label and one line.

use std::collections::BTreeSet;
use std::mem::discriminant;

use squall_record::experiment::ServiceExits;
use squall_record::untrusted::{list_names, one_line};
use squall_record::{CallBehaviour, CallEffect, Experiment, RequestEffect, RequestImpact, Verdict};

use crate::time::tenths;

const REASON_CHARS_MAX: usize = 300;

/// Maximum number of requests with the same effect, and of services, that a line names.
const NAMES_MAX: usize = 2;

/// The shortest recovery that a line mentions. A shorter one is commonly the startup of a service.
const RECOVERY_MIN_US: u64 = 3_000_000;

/// Returns the label, and the result of a check that is shown in the same colour.
pub(crate) fn label(experiment: &Experiment) -> (&'static str, Option<bool>) {
    match experiment.verdict {
        Verdict::Failed => ("FAIL", Some(false)),
        Verdict::Inconclusive => ("????", None),
        Verdict::Passed if experiment.is_accepted => ("known", None),
        Verdict::Passed if experiment.has_no_effect() => ("skip", None),
        Verdict::Passed if experiment.recovers_slowly => ("slow", None),
        Verdict::Passed => ("ok", Some(true)),
    }
}

/// Returns why the experiment did not pass, or else its effects. Empty if there is nothing to say.
pub(crate) fn detail(experiment: &Experiment) -> String {
    detail_with_names(experiment, NAMES_MAX)
}

/// Like [`detail`], but names fewer requests if that is longer than `chars_max`. It omits no clause,
/// so the result may be longer too.
pub(crate) fn short_detail(experiment: &Experiment, chars_max: usize) -> String {
    let full = detail(experiment);
    if full.chars().count() <= chars_max {
        return full;
    }
    let short = detail_with_names(experiment, 1);
    if short.len() < full.len() { short } else { full }
}

fn detail_with_names(experiment: &Experiment, names_max: usize) -> String {
    let reason = experiment.reason.as_ref();
    let reason = reason.map(|it| one_line(it.lines().next().unwrap_or_default(), REASON_CHARS_MAX));
    match reason {
        Some(reason) if experiment.verdict == Verdict::Inconclusive => {
            format!("inconclusive: {reason}")
        }
        Some(reason) if experiment.verdict == Verdict::Failed => reason,
        Some(reason) => Vec::from_iter([reason].into_iter().chain(exits(experiment))).join("; "),
        None => {
            let calls = experiment.call_effects.iter().map(describe_call);
            let described = experiment.description.iter().map(|it| one_line(it, REASON_CHARS_MAX));
            let all =
                exits(experiment).chain(calls).chain(describe_requests(experiment, names_max));
            let all = all.chain(described);
            Vec::from_iter(all).join("; ")
        }
    }
}

fn exits(experiment: &Experiment) -> impl Iterator<Item = String> {
    experiment.exits.iter().map(|ServiceExits { service, count, status }| {
        let service = one_line(service, REASON_CHARS_MAX);
        match count {
            1 => format!("{service} exits with status {status}"),
            _ => format!("{service} exits {count} times, last with status {status}"),
        }
    })
}

/// Returns the effect on one kind of request, without its name: `waits up to 4.9 s`.
pub(crate) fn describe_effect(experiment: &Experiment, effect: &RequestEffect) -> String {
    predicate(experiment, &[effect])
}

fn describe_call(CallEffect { caller, callee, behaviour }: &CallEffect) -> String {
    match behaviour {
        CallBehaviour::StillWaiting { minutes } => {
            format!("a call from {caller} to {callee} is still waiting after {minutes} min")
        }
        CallBehaviour::ImmediateRetries { calls } => {
            format!(
                "{caller} makes {calls} calls to {callee} per request, with no pause between them"
            )
        }
    }
}

/// Returns one clause for each group of requests with the same effect. Requests that work have none,
/// and neither have those that all wait for a service that they call.
fn describe_requests(experiment: &Experiment, names_max: usize) -> Vec<String> {
    let is_expected_wait = |it: &RequestEffect| {
        matches!(it.impact, RequestImpact::Waits { is_partial: false, .. }) && !it.is_independent
    };
    let mut effects = Vec::from_iter(&experiment.request_effects);
    effects.retain(|it| it.impact != RequestImpact::Works && !is_expected_wait(it));
    if effects.is_empty() {
        return Vec::new();
    }

    effects.sort_by_key(|it| (is_indirect(it), it.impact));
    let key = |it: &RequestEffect| (is_indirect(it), discriminant(&it.impact));
    let mut groups = Vec::from_iter(effects.chunk_by(|one, other| key(one) == key(other)));
    groups.sort_by_key(|group| group[0].impact);

    let mut clauses = Vec::from_iter(groups.iter().map(|group| {
        let is_all = group.len() == experiment.request_effects.len()
            && group[0].impact == RequestImpact::Fails;
        let has_recovered = is_all && group.len() > 1 && experiment.verdict == Verdict::Passed;
        let suffix = if has_recovered { " temporarily" } else { "" };
        format!("{} {}{suffix}", subject(group, is_all, names_max), predicate(experiment, group))
    }));
    if experiment.recovery_us >= RECOVERY_MIN_US {
        clauses.push(format!(
            "errors continue for {} after the fault",
            tenths(experiment.recovery_us)
        ));
    }
    clauses
}

/// Returns true if a fault affects a request that does not call its targets.
fn is_indirect(effect: &RequestEffect) -> bool {
    effect.is_independent && effect.impact != RequestImpact::Works
}

fn subject(group: &[&RequestEffect], is_all: bool, names_max: usize) -> String {
    let names = BTreeSet::from_iter(group.iter().map(|it| one_line(&it.name, REASON_CHARS_MAX)));
    let names = Vec::from_iter(names);
    match &names[..] {
        [_, _, ..] if is_all => "all requests".to_owned(),
        [one, other] if names_max > 1 => format!("{one} and {other}"),
        _ => list_names(names.into_iter(), names_max),
    }
}

/// Describes requests with the same kind of impact. They are ordered by it.
fn predicate(experiment: &Experiment, group: &[&RequestEffect]) -> String {
    let (s, pronoun) = if group.len() == 1 { ("s", "it does") } else { ("", "they do") };
    let errors = group.iter().map(|it| match it.impact {
        RequestImpact::Errors { count } => count,
        _ => 0,
    });

    let impact = match (group[group.len() - 1].impact, errors.sum()) {
        (RequestImpact::Fails, _) => format!("fail{s}"),
        (RequestImpact::Errors { .. }, 1_usize) => format!("fail{s} once"),
        (RequestImpact::Errors { .. }, count) => format!("fail{s} {count} times"),
        (RequestImpact::Waits { latency_us, .. }, _) => {
            format!("wait{s} up to {}", tenths(latency_us))
        }
        (RequestImpact::Works, _) => format!("work{s}"),
    };
    if !is_indirect(group[0]) {
        return impact;
    }
    let targets = list_names(experiment.targets.iter().map(String::as_str), NAMES_MAX);
    format!("{impact}, although {pronoun} not call {targets}")
}

#[cfg(test)]
mod tests {
    use RequestImpact::{Errors, Fails, Waits, Works};

    use super::*;

    /// Each request has its impact, and whether it is independent of `recs`.
    fn line(requests: &[(RequestImpact, bool)]) -> String {
        let effects = ('a'..).zip(requests).map(|(path, &(impact, is_independent))| {
            RequestEffect { name: format!("GET /{path}"), impact, is_independent }
        });
        let targets = vec!["recs".to_owned()];
        let verdict = Verdict::Passed;
        detail(&Experiment {
            verdict,
            targets,
            request_effects: effects.collect(),
            ..Experiment::default()
        })
    }

    #[test]
    fn line_begins_with_the_services_that_exited() {
        let exits = vec![ServiceExits { service: "api".to_owned(), count: 1, status: 3 }];
        let experiment = Experiment { verdict: Verdict::Passed, exits, ..Experiment::default() };
        assert_eq!(detail(&experiment), "api exits with status 3");
    }

    #[test]
    fn long_line_names_fewer_requests() {
        let effects = [("/accounts", Fails), ("/orders", Fails), ("/stock", Fails), ("/", Works)];
        let effects = effects.map(|(path, impact)| RequestEffect {
            name: format!("GET {path}"),
            impact,
            is_independent: false,
        });
        let request_effects = effects.into();
        let one = Experiment { verdict: Verdict::Passed, request_effects, ..Experiment::default() };
        assert_eq!(short_detail(&one, 42), "GET /accounts, GET /orders and 1 more fail");
        assert_eq!(short_detail(&one, 41), "GET /accounts and 2 more fail");
    }

    #[test]
    fn line_names_failures_and_unexpected_waits() {
        let waits = Waits { latency_us: 4_900_000, is_partial: false };
        assert_eq!(line(&[(Works, true), (Fails, false)]), "GET /b fails");
        assert_eq!(
            line(&[(waits, true), (waits, false)]),
            "GET /a waits up to 4.9 s, although it does not call recs"
        );
        assert_eq!(line(&[(Errors { count: 1 }, false); 2]), "GET /a and GET /b fail 2 times");
        assert_eq!(line(&[(Fails, false); 2]), "all requests fail temporarily");
        assert_eq!(line(&[(waits, false), (Works, true)]), "");
        let partial = Waits { latency_us: 4_900_000, is_partial: true };
        assert_eq!(line(&[(partial, false)]), "GET /a waits up to 4.9 s");
    }
}
