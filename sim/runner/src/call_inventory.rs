//! Finds the distinct calls between the services of a run, and the step that makes a call fail.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use squall_fault::failpoint::SyscallEdge;
use squall_host::Mutex;
use squall_record::Implementation;
use squall_record::calls::{
    CallFault, CallFaultKind, CallInventory, CallRow, CallTarget, DistinctCall,
};
use squall_scenario::file::{
    CallMessage, CallPattern, EVENT_CALL, EVENT_CONTAINER, EVENT_PEER, Failpoint, FailpointEvent,
    Fault, Links, ProcessAction, ScenarioStep, StepAction, SyscallPattern,
};
use squall_scenario::{ScenarioPlan, Secrets};

use crate::call_name::{CallContext, CallName, SEPARATORS, has_effect};
use crate::event_counts::{EventClass, EventCount, EventCounts, ServiceEvents};
use crate::syscall_inventory::ARM_TIME;

/// Maximum number of distinct calls.
const CALLS_MAX: usize = 100;

/// A word is a value if more names than this differ in it.
const VARIANTS_MAX: usize = 24;

/// How long a lost message is withheld before its connection is reset. A caller with a shorter
/// timeout retries in the meantime.
pub const LOSS_TIME: Duration = Duration::from_secs(4);

/// How long a late response is withheld. It exceeds the common timeouts of 5 s and 10 s.
const LATE_TIME: Duration = Duration::from_secs(11);

/// How long the caller continues after a late response, until it is killed.
const KILL_DELAY: Duration = Duration::from_secs(1);

/// The time after which a crashed container is started again.
pub const DOWNTIME: Duration = Duration::from_secs(1);

/// Receives the calls when a run ends. Clones share their state.
pub type CallSink = Arc<Mutex<Vec<ObservedCall>>>;

/// A call that got a response. Its name may contain a secret.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ObservedCall {
    /// The time of the request, since the start of the run.
    pub at: Duration,
    /// The services, workloads or clients at the two ends.
    pub caller: String,
    pub callee: String,
    pub name: CallName,
    /// Whether the caller was serving only requests from its own container, such as a health check.
    pub serves_itself: bool,
}

/// Returns the distinct calls among those for whose time `phase_at` returns the index of a phase.
/// It omits the calls of clients, test containers and health checks.
pub fn distinct_calls(
    plan: &ScenarioPlan,
    observed: &[ObservedCall],
    phase_at: impl Fn(Duration) -> Option<usize>,
) -> CallInventory {
    let mut pairs: BTreeMap<(&str, &str), Vec<(usize, &ObservedCall)>> = BTreeMap::new();
    for call in observed {
        if let Some(phase) = phase_at(call.at) {
            let pair = (call.caller.as_str(), call.callee.as_str());
            pairs.entry(pair).or_default().push((phase, call));
        }
    }

    let mut ranked = Vec::new();
    for ((caller, callee), mut calls) in pairs {
        let is_test = runs_workload(plan, caller);
        let are_services = plan.outline.is_target(caller) && plan.outline.is_target(callee);
        if !are_services || (is_test && !plan.is_server(caller)) {
            continue;
        }

        let mut verdicts = BTreeMap::from(CallFaultKind::NETWORK.map(|kind| (kind, None)));
        // A kill would end the workload, whatever the system does.
        verdicts.retain(|kind, _| match kind {
            CallFaultKind::CallerKilled | CallFaultKind::LateThenKilled => !is_test,
            CallFaultKind::CalleeKilled => !runs_workload(plan, callee),
            _ => true,
        });

        calls.sort_by_key(|(_, call)| call.at);
        let names = Vec::from_iter(calls.iter().map(|(_, call)| &call.name));
        let mut seen = BTreeSet::new();
        let mut contexts = BTreeMap::<String, usize>::new();
        for ((phase, call), (message, pattern)) in calls.iter().zip(patterns(&names, &plan.secrets))
        {
            if (is_test || !call.serves_itself) && seen.insert(pattern.clone()) {
                let rank = contexts.entry(message).or_default();
                *rank += 1;
                ranked.push((*rank, call.at, (caller, callee), pattern, *phase, verdicts.clone()));
            }
        }
    }

    // Further contexts of a call are omitted before any other call.
    ranked.sort_by_key(|(rank, at, ..)| (*rank, *at));
    let mut notes = Vec::new();
    if let Some((_, _, (caller, _), pattern, ..)) = ranked.get(CALLS_MAX) {
        let count = ranked.len() - CALLS_MAX;
        notes.push(format!(
            "{count} calls exceed the limit of {CALLS_MAX} and are not tested, such as `{pattern}` in {caller}"
        ));
    }
    ranked.truncate(CALLS_MAX);
    if ranked.iter().any(|(_, _, _, pattern, ..)| pattern.contains('*')) {
        notes.push("of the calls that differ only at a `*`, the first is tested".to_owned());
    }

    ranked.sort_by_key(|(_, at, pair, ..)| (*pair, *at));
    let rows = ranked.into_iter().map(|(_, _, (caller, callee), pattern, phase, verdicts)| {
        let target = CallTarget::Network { callee: callee.to_owned(), pattern };
        let call = DistinctCall { caller: caller.to_owned(), target, phase };
        CallRow { call, verdicts }
    });
    CallInventory { rows: rows.collect(), notes }
}

/// Counts the calls of the guests and the Rust services within `period`, per replica.
pub fn count_calls(
    plan: &ScenarioPlan,
    observed: &[ObservedCall],
    period: Range<Duration>,
) -> EventCounts {
    let services = plan.outline.containers.iter().filter(|it| {
        matches!(
            it.implementation,
            Implementation::Service | Implementation::Image | Implementation::RealProgram
        )
    });
    // A container of a pod is called `WORKLOAD/CONTAINER`.
    let services = BTreeSet::from_iter(services.filter_map(|it| it.name.split('/').next()));

    let events = services.into_iter().filter_map(|service| {
        let calls = Vec::from_iter(observed.iter().filter(|call| {
            call.caller == service
                && period.contains(&call.at)
                && plan.outline.is_target(&call.callee)
                && has_effect(&call.name.message)
                && !call.serves_itself
        }));

        let names =
            generalize(calls.iter().map(|it| it.name.message.as_str()).collect(), &plan.secrets);
        let mut counts: BTreeMap<EventClass, u64> = BTreeMap::new();
        for ObservedCall { callee, name, .. } in calls {
            let class = EventClass::Call {
                peer: callee.clone(),
                name: names[name.message.as_str()].clone(),
            };
            *counts.entry(class).or_default() += 1;
        }

        let replicas = plan.outline.unit(service)?.pods.len().max(1) as u64;
        let per_replica = |count: u64| EventCount { startup: 0, steady: count.div_ceil(replicas) };
        let classes =
            Vec::from_iter(counts.into_iter().map(|(class, count)| (class, per_replica(count))));
        let events =
            ServiceEvents { steady_time: period.end.saturating_sub(period.start), classes };
        (!events.classes.is_empty()).then(|| (service.to_owned(), events))
    });
    events.collect()
}

/// Returns the step that injects a fault. It belongs in the call's phase.
pub fn fault_step(CallFault { kind, call }: &CallFault) -> ScenarioStep {
    let names = |name: &str| vec![name.to_owned().into()];
    let crash = |fault, name| (StepAction::on_hosts(fault, names(name)), None, Some(DOWNTIME));
    let kill = Fault::from(ProcessAction::Kill);
    let (action, stall, duration) = match kind {
        CallFaultKind::RequestLost | CallFaultKind::ResponseLost => {
            let links = Links::between(None, Some(names(EVENT_CALL)));
            (StepAction::on_links(Fault::Reset, links), Some(LOSS_TIME), None)
        }
        CallFaultKind::LateThenKilled => {
            (StepAction::on_hosts(kill, names(EVENT_CONTAINER)), Some(LATE_TIME), Some(DOWNTIME))
        }
        CallFaultKind::CalleeKilled => crash(kill, EVENT_PEER),
        CallFaultKind::CallerKilled | CallFaultKind::Kill(_) => crash(kill, EVENT_CONTAINER),
        CallFaultKind::PowerLoss(..) => crash(Fault::PowerOff, EVENT_CONTAINER),
    };
    let (at, event, nth) = match call.target.clone() {
        CallTarget::Network { callee, pattern } => {
            let is_request = *kind == CallFaultKind::RequestLost;
            let message = if is_request { CallMessage::Request } else { CallMessage::Response };
            let pattern = CallPattern { message, name: Some(pattern), peer: Some(callee.into()) };
            (Duration::ZERO, FailpointEvent::Call(pattern), 1)
        }
        CallTarget::Storage { syscall: class, path, nth_before, nth_after, after: _ } => {
            let edge = match kind {
                CallFaultKind::Kill(edge) | CallFaultKind::PowerLoss(edge, _) => *edge,
                _ => SyscallEdge::Before,
            };
            let pattern = SyscallPattern { edge, class, path: Some(path), peer: None, port: None };
            let nth = if edge == SyscallEdge::Before { nth_before } else { nth_after };
            (ARM_TIME, FailpointEvent::Syscall(pattern), nth)
        }
    };
    let target = call.caller.clone().into();
    let delay = (*kind == CallFaultKind::LateThenKilled).then_some(KILL_DELAY);
    let when = Failpoint { target, event, nth, within: None, stall, delay, is_optional: false };
    ScenarioStep { line: 0, at, when: Some(when), action, duration }
}

/// Returns true if a workload or a driver of a test template runs in a service.
fn runs_workload(plan: &ScenarioPlan, service: &str) -> bool {
    let scenario = &plan.scenario;
    let phases = scenario.phases.iter().filter_map(|phase| phase.length.workload());
    let steps = scenario.exec_commands();
    let steps = steps.filter(|it| it.within.is_some() || it.driver.is_some() || it.every.is_some());
    let pods = plan.outline.unit(service).map_or(&[][..], |unit| &unit.pods[..]);
    phases.chain(steps).any(|it| it.target.value == service || pods.contains(&it.target.value))
        || scenario.generated_workload.as_ref().and_then(|it| it.client_only()) == Some(service)
}

/// Returns two patterns for each name: one for its message, and the shortest that also
/// distinguishes the contexts of that message.
fn patterns(names: &[&CallName], secrets: &Secrets) -> Vec<(String, String)> {
    let messages = generalize(names.iter().map(|it| it.message.as_str()).collect(), secrets);
    let afters = generalize(names.iter().map(|it| it.after.as_str()).collect(), secrets);
    let durings = generalize(names.iter().map(|it| it.during.as_str()).collect(), secrets);
    let names = Vec::from_iter(names.iter().map(|it| CallName {
        message: messages[it.message.as_str()].clone(),
        after: afters[it.after.as_str()].clone(),
        during: durings[it.during.as_str()].clone(),
    }));
    let mut groups: BTreeMap<&str, BTreeSet<&CallName>> = BTreeMap::new();
    for name in &names {
        groups.entry(name.message.as_str()).or_default().insert(name);
    }
    let contexts = BTreeMap::from_iter(groups.into_iter().map(|(message, group)| {
        let is_enough = |context: &CallContext| {
            BTreeSet::from_iter(group.iter().map(|it| it.text(*context))).len() == group.len()
        };
        (message, CallContext::ALL.into_iter().find(is_enough).unwrap_or(CallContext::Both))
    }));
    names.iter().map(|it| (it.message.clone(), it.text(contexts[it.message.as_str()]))).collect()
}

/// Maps each text to a pattern with `*` in place of secrets, and of the words in which many texts
/// with the same start and length differ.
pub(crate) fn generalize<'a>(
    texts: BTreeSet<&'a str>,
    secrets: &Secrets,
) -> BTreeMap<&'a str, String> {
    let split =
        |text: &'a str| (text, Vec::from_iter(text.split_inclusive(SEPARATORS)), String::new());
    let mut all = Vec::from_iter(texts.into_iter().map(split));
    let length_max = all.iter().map(|(_, words, _)| words.len()).max().unwrap_or(0);
    for index in 0..length_max {
        let mut variants: BTreeMap<(String, usize), BTreeSet<&str>> = BTreeMap::new();
        for (_, words, start) in &all {
            variants
                .entry((start.clone(), words.len()))
                .or_default()
                .extend(words.get(index).copied());
        }
        for (_, words, start) in &mut all {
            let Some(text) = words.get(index) else { continue };
            let word = text.trim_end_matches(SEPARATORS);
            let varies = index > 0 && variants[&(start.clone(), words.len())].len() > VARIANTS_MAX;
            let is_value = varies || secrets.masked(word) != word;
            start.extend([if is_value { "*" } else { word }, &text[word.len()..]]);
        }
    }
    all.into_iter().map(|(text, _, pattern)| (text, pattern)).collect()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn name(message: &str, after: &str, during: &str) -> CallName {
        CallName { message: message.to_owned(), after: after.to_owned(), during: during.to_owned() }
    }

    fn full_patterns(names: &[CallName]) -> Vec<String> {
        let all = patterns(&Vec::from_iter(names), &Secrets::default());
        all.into_iter().map(|(_, pattern)| pattern).collect()
    }

    #[test]
    fn pattern_has_only_the_context_that_distinguishes_its_call() {
        let names = [
            name("GET /a", "", "POST /x"),
            name("GET /b", "", "POST /x"),
            name("GET /b", "", ""),
            name("COMMIT", "DELETE FROM a", ""),
            name("COMMIT", "DELETE FROM b", ""),
        ];
        let expected = [
            "GET /a",
            "GET /b during POST /x",
            "GET /b during no request",
            "COMMIT after DELETE FROM a",
            "COMMIT after DELETE FROM b",
        ];
        assert_eq!(full_patterns(&names), expected);
    }

    proptest! {
        #[test]
        fn random_words_are_merged(words in prop::collection::btree_set("[a-z]{6}", 30..60)) {
            let names = words.iter().map(|it| name(&format!("GET /u/{it}/a/{it}"), "", &format!("PUT /{it}")));
            let all = BTreeSet::from_iter(full_patterns(&Vec::from_iter(names)));
            prop_assert_eq!(Vec::from_iter(all), ["GET /u/*/a/*"]);
        }

        #[test]
        fn pattern_matches_exactly_the_calls_that_it_represents(
            parts in prop::collection::vec(("(GET|PUT) /[a-c](/[a-b])?", "(CALL [ab])?", "(GET /[ab])?"), 1..20),
        ) {
            let names = Vec::from_iter(parts.iter().map(|(a, b, c)| name(a, b, c)));
            let all = full_patterns(&names);
            for pattern in &all {
                for (call, expected) in names.iter().zip(&all) {
                    prop_assert_eq!(call.matches(pattern), expected == pattern);
                }
            }
        }
    }
}
