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
use squall_scenario::ScenarioPlan;
use squall_scenario::file::{
    CallMessage, CallPattern, EVENT_CALL, EVENT_CONTAINER, EVENT_PEER, Failpoint, FailpointEvent,
    Fault, Links, PhaseLength, ProcessAction, ScenarioPhase, ScenarioStep, StepAction,
};

use crate::experiment::{ExperimentPlanner, experiment, located, on_hosts, step};
use crate::services::is_target;

/// Maximum number of faults. `squall sweep --each-call` tests all faults of all calls.
const FAULTS_MAX: usize = 8;

/// How long a failpoint waits for its call. It exceeds the pause between two writes.
const WAIT: Duration = Duration::from_secs(3);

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
            let caller = it.caller.clone();
            let callee = it.callee.clone();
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
            let caller = common(|it| &it.caller);
            let callee = common(|it| &it.callee);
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

impl ExperimentPlanner<'_> {
    /// Returns one experiment for each write of the clients with `effects`, unless the user's scenario has it.
    pub(crate) fn write_trials(&self) -> Vec<ScenarioPhase> {
        let own =
            Vec::from_iter(self.plan.scenario.phases.iter().filter_map(|it| it.length.write()));
        let mut writes = Vec::from_iter(self.clients.iter().flat_map(|it| it.checked_writes()));
        let may_write = self.is_simulated || self.plan.permissions.allows_writes;
        let mut seen = BTreeSet::from_iter(own.iter().map(|it| it.value.clone()));
        writes.retain(|(_, name)| may_write && seen.insert(name.clone()));
        let all = writes.into_iter();
        all.map(|(_, name)| experiment(&format!("check {name}"), PhaseLength::Write(name.into())))
            .collect()
    }

    /// Returns the experiments in which one call of a write fails at a time. The calls between the same
    /// services share an experiment.
    pub(crate) fn call_faults(&self) -> Vec<ScenarioPhase> {
        let mut kinds = vec![ResponseLost, RequestLost, CalleeKilled, CallerKilled];
        let has_writers = !self.found.workload.writers.is_empty();
        kinds.retain(|_| self.is_simulated && (has_writers || self.plan.scenario.has_own_load()));
        let calls = &self.found.write_calls;
        let all = kinds.into_iter().flat_map(|kind| calls.iter().map(move |call| (kind, call)));

        let mut experiments: Vec<(String, Vec<ScenarioStep>, Duration)> = Vec::new();
        for (kind, call) in all.take(FAULTS_MAX) {
            let (name, step, duration) = self.call_fault(kind, call);
            match experiments.iter_mut().find(|(other, ..)| *other == name) {
                Some((_, steps, length)) => {
                    steps.push(ScenarioStep { at: *length, ..step });
                    *length += duration;
                }
                None => experiments.push((name, vec![step], duration)),
            }
        }

        let phases = experiments.into_iter().map(|(name, steps, length)| ScenarioPhase {
            steps,
            ..experiment(&name, PhaseLength::For(length))
        });
        phases.collect()
    }

    /// Returns the name of the experiment, its step, and the time until that has ended.
    fn call_fault(
        &self,
        kind: CallFaultKind,
        call: &WriteCall,
    ) -> (String, ScenarioStep, Duration) {
        let [caller, callee] =
            [&call.caller, &call.callee].map(|it| if it == ANY { "a replica" } else { it });
        let (name, killed) = match kind {
            RequestLost => (format!("lose a request from {caller} to {callee}"), None),
            CalleeKilled => {
                (format!("kill {callee} before it responds"), Some((EVENT_PEER, callee)))
            }
            CallerKilled => {
                (format!("kill {caller} while it calls {callee}"), Some((EVENT_CONTAINER, caller)))
            }
            _ => (format!("lose a response from {callee} to {caller}"), None),
        };

        let (action, duration) = match killed {
            Some((target, service)) => {
                // The kubelet restarts a container.
                let kill = on_hosts(
                    ProcessAction::Kill,
                    &[target.to_owned()],
                    self.is_compose().then_some(DOWNTIME),
                );
                (kill, DOWNTIME + self.startup(&[service.to_owned()]))
            }
            None => {
                let links = Links::between(None, Some(located(&[EVENT_CALL.to_owned()])));
                (step(Duration::ZERO, StepAction::on_links(Fault::Reset, links)), LOSS_TIME)
            }
        };

        let pattern = CallPattern {
            message: if kind == RequestLost { CallMessage::Request } else { CallMessage::Response },
            name: Some(call.pattern.clone()),
            peer: (call.callee != ANY).then(|| call.callee.clone().into()),
        };
        let failpoint = Failpoint {
            target: call.caller.clone().into(),
            event: FailpointEvent::Call(pattern),
            nth: 1,
            within: Some(WAIT),
            stall: killed.is_none().then_some(LOSS_TIME),
            delay: None,
            is_optional: true,
        };
        (name, ScenarioStep { when: Some(failpoint), ..action }, WAIT + duration)
    }
}
