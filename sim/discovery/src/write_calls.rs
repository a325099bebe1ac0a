//! Finds the calls between services that every write causes, and chooses the faults of those calls.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use squall_learn::{ProbeActivity, WRITES_PER_SAMPLE};
use squall_record::calls::CallFaultKind::{
    self, CalleeKilled, CallerKilled, RequestLost, ResponseLost,
};
use squall_runner::call_inventory::{DOWNTIME, LOSS_TIME, ObservedCall};
use squall_runner::call_name::has_effect;
use squall_scenario::{PlannedSystem, ScenarioPlan};

use crate::faults::{FaultPlan, is_target};
use crate::phases::FaultPhase;
use crate::text::{CHECK_S, quote};

/// Limit on the virtual time of all faults of calls, apart from one recovery, in seconds.
const BUDGET_S: u64 = 60;

/// How long a failpoint waits for its call, in seconds. It exceeds the pause between two writes.
const WAIT_S: u64 = 3;

/// The caller or callee of a call that differs between writes.
const ANY: &str = "*";

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct WriteCall {
    caller: String,
    callee: String,
    pattern: String,
}

/// Returns the calls that occur in every sample of a collection's writes, and not while the client
/// is idle. The last calls of each write come first. `activities` have their start times.
pub(crate) fn find(
    plan: &ScenarioPlan,
    observed: &[ObservedCall],
    activities: &[(Duration, ProbeActivity)],
) -> Vec<WriteCall> {
    let is_service = |name: &str| plan.outline.unit(name).is_some_and(|it| is_target(plan, it));
    let mut windows = BTreeMap::<ProbeActivity, Vec<Vec<(WriteCall, &ObservedCall)>>>::new();
    for ((from, activity), (to, _)) in activities.iter().zip(activities.iter().skip(1)) {
        let calls = observed.iter().filter(|it| *from < it.at && it.at <= *to && !it.serves_itself);
        let calls = calls.filter(|it| has_effect(&it.name.message)).map(|it| {
            let (caller, callee) = (it.caller.clone(), it.callee.clone());
            // The first markers of a run have too few digits to be named `{id}`.
            (
                WriteCall { caller, callee, pattern: it.name.exact_pattern().replace("{id}", "*") },
                it,
            )
        });
        windows.entry(*activity).or_default().push(calls.collect());
    }
    windows.remove(&ProbeActivity::Other);
    let idle = windows.remove(&ProbeActivity::Idle).unwrap_or_default();
    let idle = BTreeSet::from_iter(idle.into_iter().flatten().map(|(call, _)| call));
    let mut ranked = Vec::new();
    for samples in windows.values() {
        let mut seen = BTreeSet::new();
        let calls = samples[0].iter().filter(|(call, _)| !idle.contains(call));
        let recurring = calls.filter_map(|(call, first)| {
            // One flush may cover several writes. A pool checks a connection only after a pause.
            let needed = if first.name.during.is_empty() { 1 } else { WRITES_PER_SAMPLE };
            let recurs = |group: &[&WriteCall]| {
                let count =
                    |all: &Vec<(_, _)>| all.iter().filter(|it| group.contains(&&it.0)).count();
                samples.iter().all(|all| count(all) >= needed)
            };
            // If a proxy distributes the writes among services, their calls recur only as a group.
            // The failpoint of a group would also match a background call of another service.
            let is_background = idle.iter().any(|it| it.pattern == call.pattern);
            let alternatives = samples.iter().flatten().map(|(other, _)| other).filter(|it| {
                let is_same_hop = it.caller == call.caller || it.callee == call.callee;
                it.pattern == call.pattern && is_same_hop && !is_background && !recurs(&[it])
            });
            let group = if recurs(&[call]) { vec![call] } else { alternatives.collect() };
            let common = |end: fn(&WriteCall) -> &str| {
                if group.iter().all(|it| end(it) == end(call)) { end(call) } else { ANY }.to_owned()
            };
            let (caller, callee) = (common(|it| &it.caller), common(|it| &it.callee));
            let merged = WriteCall { caller, callee, pattern: call.pattern.clone() };
            let is_usable = recurs(&group)
                && group.iter().all(|it| is_service(&it.caller) && is_service(&it.callee))
                && plan.secrets.masked(&call.pattern) == call.pattern;
            (is_usable && seen.insert(merged.clone())).then_some(merged)
        });
        let recurring = Vec::from_iter(recurring);
        ranked.extend(recurring.into_iter().rev().enumerate());
    }
    ranked.sort_by_key(|(rank, _)| *rank);
    let mut seen = BTreeSet::new();
    ranked.into_iter().map(|(_, call)| call).filter(|call| seen.insert(call.clone())).collect()
}

/// Adds phases in which the calls fail one at a time, before the other faults.
pub(crate) fn add(plan: &ScenarioPlan, calls: &[WriteCall], recovery_s: u64, to: &mut FaultPlan) {
    let (loss_s, down_s) = (LOSS_TIME.as_secs(), DOWNTIME.as_secs());
    let phase = |name: String| FaultPhase { name, omits_burst: true, ..FaultPhase::default() };
    let (mut losses, mut kills) = (phase("lost messages".to_owned()), Vec::new());
    // The kubelet doubles its delay with each restart, which would exceed the time for recovery.
    let allows_kills = matches!(plan.cluster, PlannedSystem::Compose(_));
    let (mut spent_s, mut count) = (0, 0);
    for kind in [ResponseLost, RequestLost, CalleeKilled, CallerKilled] {
        let is_loss = matches!(kind, ResponseLost | RequestLost);
        let duration_s = WAIT_S + if is_loss { loss_s } else { down_s };
        for WriteCall { caller, callee, pattern } in calls {
            spent_s += duration_s + if is_loss { 0 } else { recovery_s + CHECK_S };
            if spent_s > BUDGET_S || !(is_loss || allows_kills) {
                continue;
            }
            let message = if kind == RequestLost { "request" } else { "response" };
            let (call, from) = (quote(pattern), quote(caller));
            let peer =
                if callee == ANY { String::new() } else { format!("peer: {}, ", quote(callee)) };
            let when = format!(
                "when: {{before: {message}, call: {call}, in: {from}, {peer}within: {WAIT_S}s, optional: true"
            );
            if is_loss {
                let (at_s, step) = (losses.duration_s, format!("{when}, stall: {loss_s}s}}"));
                losses = losses.then(at_s, format!("{step}, reset: call"), duration_s);
            } else {
                let target = if kind == CalleeKilled { "peer" } else { "self" };
                let step = format!("{when}}}, kill: {target}, for: {down_s}s");
                let name = format!("kill during call {}", kills.len() + 1);
                kills.push(phase(name).then(0, step, duration_s));
            }
            count += 1;
        }
    }
    if let Some(WriteCall { caller, callee, pattern }) = calls.first() {
        let [caller, callee] =
            [caller, callee].map(|it| if it == ANY { "any service" } else { it });
        to.notes.push(format!(
            "The calls of a write, such as `{pattern}` from {caller} to {callee}, get {count} of {} \
             faults; `squall sweep --each-call` tests all.",
            CallFaultKind::NETWORK.len() * calls.len()
        ));
    }
    let phases = Some(losses).filter(|it| !it.steps.is_empty()).into_iter().chain(kills);
    to.outages = phases.chain(std::mem::take(&mut to.outages)).collect();
}
