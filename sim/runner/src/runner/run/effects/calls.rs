//! Finds the calls between services that a write causes, and chooses its trials. It has no I/O.

#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::time::Duration;

use squall_fault::failpoint::{SyscallClass, SyscallEdge};
use squall_record::calls::CallFaultKind::{CalleeKilled, CallerKilled, RequestLost, ResponseLost};
use squall_record::calls::{CallFault, CallFaultKind, CallTarget, DistinctCall};
use squall_record::trial::TrialCondition;
use squall_scenario::file::{FailpointEvent, Fault, ScenarioStep, StepAction};

use crate::call_inventory::{ObservedCall, fault_step};
use crate::call_name::has_effect;

/// Maximum number of calls of one write that are tested.
const CALLS_MAX: usize = 16;

/// Maximum number of calls at which containers are killed. The kubelet delays each further restart for longer.
const KILLED_MAX: usize = 4;
const KUBERNETES_KILLED_MAX: usize = 1;

/// SQLite syncs up to four times in a commit.
const SYNCS_PER_COMMIT: u32 = 4;

/// The first words of the calls that store nothing. They are the last to be tested, and only lose their response.
const READS: [&str; 14] = [
    "SELECT",
    "SHOW",
    "GET",
    "HEAD",
    "MGET",
    "HGET",
    "HGETALL",
    "EXISTS",
    "ROLLBACK",
    "SAVEPOINT",
    "RELEASE",
    "RESET",
    "DISCARD",
    "DEALLOCATE",
];

/// The first words of the calls with which a service stores a write in an SQL server.
const SQL_WRITES: [&str; 4] = ["INSERT", "UPDATE", "DELETE", "COMMIT"];

/// A caller or a callee that differs between samples.
const ANY: &str = "*";

pub(super) const COPIES: usize = 4;

/// A trial that is yet to be made.
pub(super) struct PlannedTrial {
    pub(super) condition: TrialCondition,
    pub(super) step: Option<ScenarioStep>,
    pub(super) copies: usize,
    /// For a trial at a syscall, its service. Their number is unknown, so the first that does not occur is the last.
    pub(super) storing: Option<String>,
    /// The time between the starts of two copies.
    pub(super) interval: Duration,
}

/// The measurements on which the trials of a write depend.
pub(super) struct TrialSettings {
    pub(super) latency: Duration,
    /// The time within which the write's asynchronous work completes.
    pub(super) settle: Duration,
    pub(super) is_compose: bool,
    /// False if the effect is one new object, which cannot be stored in part.
    pub(super) has_parts: bool,
    /// The name of the client, whose own request is among the calls.
    pub(super) client: String,
}

#[derive(Clone, Debug, PartialEq)]
pub(super) struct WriteCall {
    caller: String,
    callee: String,
    message: String,
    pattern: String,
    /// Counts the calls of the write with this pattern, from 1.
    nth: u32,
    /// False for a call that is made in the background.
    is_in_request: bool,
}

/// The calls that were observed without faults.
#[derive(Default)]
pub(super) struct SampledCalls {
    /// Those of the first copy of each sample.
    pub(super) first_copies: Vec<Vec<ObservedCall>>,
    pub(super) later_copies: Vec<Vec<ObservedCall>>,
    /// Those while the client was idle.
    pub(super) idle: Vec<ObservedCall>,
}

impl SampledCalls {
    /// Returns the calls that the first copy of every sample has caused, in order.
    pub(super) fn of_write(&self) -> Vec<WriteCall> {
        let samples = Vec::from_iter(self.first_copies.iter().map(|it| self.caused(it)));
        let later = Vec::from_iter(self.later_copies.iter().map(|it| self.caused(it)));

        let first = samples.first().into_iter().flatten();
        let recurring = first.filter(|call| samples.iter().all(|it| call.find_in(it).is_some()));
        let generalized = recurring.map(|call| {
            let mut general = call.clone();
            // A proxy has sent the copies to different services.
            for other in samples.iter().chain(&later).filter_map(|it| call.find_in(it)) {
                if other.caller != call.caller {
                    ANY.clone_into(&mut general.caller);
                }
                if other.callee != call.callee {
                    ANY.clone_into(&mut general.callee);
                }
            }
            general
        });
        generalized.collect()
    }

    fn caused(&self, observed: &[ObservedCall]) -> Vec<WriteCall> {
        let idle = BTreeSet::from_iter(self.idle.iter().map(|it| &it.name));
        let caused = observed.iter().filter(|it| {
            !it.serves_itself && !idle.contains(&it.name) && has_effect(&it.name.message)
        });

        let mut calls = Vec::<WriteCall>::new();
        for ObservedCall { caller, callee, name, .. } in caused {
            let pattern = name.exact_pattern().replace("{id}", "*");
            let earlier = calls.iter().filter(|it| it.pattern == pattern && it.caller == *caller);
            calls.push(WriteCall {
                caller: caller.clone(),
                callee: callee.clone(),
                message: name.message.clone(),
                nth: 1 + earlier.count() as u32,
                pattern,
                is_in_request: !name.during.is_empty(),
            });
        }
        calls
    }
}

/// Returns the races and then the faults, and a description of each kind of trial that a limit omits.
pub(super) fn plan(
    calls: &[WriteCall],
    settings: &TrialSettings,
) -> (Vec<PlannedTrial>, Vec<String>) {
    let storing = storing_services(calls, &settings.client);
    // The client follows a redirect. The reads of that page are not calls of the write.
    let page = calls.iter().position(|it| it.caller == settings.client && it.is_read());
    let (own, later) = calls.split_at(page.unwrap_or(calls.len()));
    let calls = own.iter().chain(later.iter().filter(|it| !it.is_in_request || !it.is_read()));
    let calls = Vec::from_iter(calls.filter(|it| it.caller != settings.client).cloned());
    let mut ranked = Vec::from_iter(calls.iter().rev());
    ranked.sort_by_key(|it| it.is_read());
    let mut omitted = Vec::from_iter(omit(&mut ranked, CALLS_MAX, "races and faults"));
    let tested = calls.iter().filter(|it| ranked.contains(it));

    // At a read or within a transaction, every fault leaves the same data as a lost response.
    let is_in_transaction = |call: &WriteCall| {
        let mut commits =
            calls.iter().filter(|it| it.message == "COMMIT" && it.callee == call.callee);
        call.message != "COMMIT" && commits.any(|it| it.pattern.contains(&call.message))
    };
    let changing = tested.clone().filter(|it| !it.is_read() && !is_in_transaction(it));
    let mut killed = Vec::from_iter(changing.clone());
    let killed_max = if settings.is_compose { KILLED_MAX } else { KUBERNETES_KILLED_MAX };
    // A commit names only the first statements of a long transaction, so the others are still here.
    killed.sort_by_key(|it| it.message != "COMMIT");
    omitted.extend(omit(&mut killed, killed_max, "kills"));

    let condition = TrialCondition::Race(format!("{COPIES} copies at once"));
    let mut all = vec![PlannedTrial {
        condition,
        step: None,
        storing: None,
        copies: COPIES,
        interval: Duration::ZERO,
    }];
    all.extend(tested.clone().filter(|it| it.is_in_request).map(|it| it.overlap(settings)));
    for service in &storing {
        // The first copy has read what it needs, and does not yet lock out the reads of the second.
        let step = syscall_step(service, (SyscallEdge::Before, SyscallClass::Write, 1), settings);
        let trial = overlap(step, &format!("the first write of {service} to a file"), settings);
        all.push(PlannedTrial { storing: Some((*service).to_owned()), ..trial });
    }
    all.extend(tested.clone().map(|it| it.fault(ResponseLost, settings)));
    all.extend(changing.map(|it| it.fault(RequestLost, settings)));
    for kind in [CallerKilled, CalleeKilled] {
        all.extend(killed.iter().map(|it| it.fault(kind, settings)));
    }
    for service in storing.into_iter().filter(|_| settings.has_parts) {
        all.extend(
            (1..=killed_max as u32 * SYNCS_PER_COMMIT)
                .map(|nth| kill_at_sync(service, nth, settings)),
        );
    }
    (all, omitted)
}

/// Returns the services that may store the write in their own files, as with SQLite: those that receive it over HTTP,
/// and neither forward it nor write to an SQL server.
fn storing_services<'a>(calls: &'a [WriteCall], client: &str) -> BTreeSet<&'a str> {
    let writes =
        calls.iter().filter(|it| !it.is_read() && (it.is_in_request || it.caller == client));
    let requests = writes.clone().filter(|request| {
        let mut made = writes.clone().filter(|it| it.caller == request.callee);
        request.is_http() && !made.any(|it| it.message == request.message || it.is_sql_write())
    });
    requests.map(|it| it.callee.as_str()).collect()
}

fn kill_at_sync(service: &str, nth: u32, settings: &TrialSettings) -> PlannedTrial {
    let step = syscall_step(service, (SyscallEdge::After, SyscallClass::Sync, nth), settings);
    PlannedTrial {
        condition: TrialCondition::Fault(format!("{service} is killed after sync {nth}")),
        step: Some(step),
        storing: Some(service.to_owned()),
        copies: 1,
        interval: Duration::ZERO,
    }
}

/// Returns the trial in which one copy waits at the event of `step`, while the other runs.
fn overlap(mut step: ScenarioStep, event: &str, settings: &TrialSettings) -> PlannedTrial {
    let interval = settings.latency * 2 + Duration::from_millis(50);
    step.action = StepAction::on_hosts(Fault::Stall(interval * 3), Vec::new());
    step.duration = None;
    step.when.iter_mut().for_each(|when| when.stall = None);

    let condition = TrialCondition::Race(format!("2 copies that overlap at {event}"));
    PlannedTrial { condition, step: Some(step), storing: None, copies: 2, interval }
}

/// Returns the step that kills a service at a syscall on any file.
fn syscall_step(
    service: &str,
    (edge, syscall, nth): (SyscallEdge, SyscallClass, u32),
    settings: &TrialSettings,
) -> ScenarioStep {
    let path = ANY.to_owned();
    let target =
        CallTarget::Storage { syscall, path, nth_before: nth, nth_after: nth, after: None };
    let call = DistinctCall { caller: service.to_owned(), target, phase: 0 };
    optional_step(&CallFault { kind: CallFaultKind::Kill(edge), call }, nth, settings)
}

/// Returns the step of a fault that waits for the `nth` event of one write.
fn optional_step(fault: &CallFault, nth: u32, settings: &TrialSettings) -> ScenarioStep {
    let mut step = ScenarioStep { at: Duration::ZERO, ..fault_step(fault) };
    // The kubelet restarts a container.
    step.duration.take_if(|_| !settings.is_compose);
    if let Some(when) = &mut step.when {
        when.nth = nth;
        when.within = Some(settings.settle + settings.latency * 4);
        when.is_optional = true;
        if let FailpointEvent::Call(pattern) = &mut when.event {
            pattern.peer.take_if(|it| it.value == ANY);
        }
    }
    step
}

/// Truncates `calls`, and describes the rest. The reads among them are always the first ones of the write.
fn omit(calls: &mut Vec<&WriteCall>, count_max: usize, what: &str) -> Option<String> {
    let (reads, others): (Vec<_>, Vec<_>) =
        calls.drain(count_max.min(calls.len())..).partition(|it| it.is_read());
    let mut names = Vec::from_iter(others.into_iter().map(WriteCall::name));
    match reads[..] {
        [] => {}
        [read] => names.push(read.name()),
        _ => names.push(format!("its first {} reads", reads.len())),
    }
    let names = names.join(", ");
    (!names.is_empty()).then(|| format!("the limit of {count_max} calls omits {what} at {names}"))
}

impl WriteCall {
    /// Returns the same call of another copy of the write.
    fn find_in<'a>(&self, calls: &'a [Self]) -> Option<&'a Self> {
        let same = calls.iter().filter(|it| (&it.pattern, it.nth) == (&self.pattern, self.nth));
        same.max_by_key(|it| it.caller == self.caller)
    }

    fn is_read(&self) -> bool {
        self.message.split(' ').next().is_some_and(|word| READS.contains(&word))
    }

    fn is_sql_write(&self) -> bool {
        !self.is_http() && SQL_WRITES.iter().any(|word| self.message.starts_with(word))
    }

    fn is_http(&self) -> bool {
        self.message.contains(" /")
    }

    fn name(&self) -> String {
        let is_repeated = self.pattern.contains(&format!(" after {}", self.message));
        match self.nth + u32::from(is_repeated) {
            1 => format!("`{}`", self.message),
            number => format!("`{}` (call {number})", self.message),
        }
    }

    fn fault(&self, kind: CallFaultKind, settings: &TrialSettings) -> PlannedTrial {
        let [caller, callee] = self.ends();
        let call = self.name();
        let text = match kind {
            RequestLost => format!("{call} from {caller} to {callee} is lost"),
            CallerKilled => format!("{caller} is killed after {call} to {callee}"),
            CalleeKilled => format!("{callee} is killed before it responds to {call}"),
            _ => format!("the response of {callee} to {call} is lost"),
        };
        let step = Some(self.step(kind, settings));
        PlannedTrial {
            condition: TrialCondition::Fault(text),
            step,
            storing: None,
            copies: 1,
            interval: Duration::ZERO,
        }
    }

    fn overlap(&self, settings: &TrialSettings) -> PlannedTrial {
        let event = format!("{} to {}", self.name(), self.ends()[1]);
        overlap(self.step(RequestLost, settings), &event, settings)
    }

    fn ends(&self) -> [&str; 2] {
        [&self.caller, &self.callee].map(|it| if it == ANY { "a replica" } else { it })
    }

    fn step(&self, kind: CallFaultKind, settings: &TrialSettings) -> ScenarioStep {
        let target =
            CallTarget::Network { callee: self.callee.clone(), pattern: self.pattern.clone() };
        let call = DistinctCall { caller: self.caller.clone(), target, phase: 0 };
        optional_step(&CallFault { kind, call }, self.nth, settings)
    }
}
