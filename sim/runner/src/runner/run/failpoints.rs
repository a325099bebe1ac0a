//! Runs the steps that have a failpoint: arms it, and schedules the step's events when it fires.
//!
//! The thread that reached a failpoint stays blocked until the step's action has been executed. With a `delay`, it
//! stays blocked only for the stall.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::future::poll_fn;
use std::sync::Arc;
use std::task::Poll;

use futures::FutureExt;
use squall_scenario::file::{
    EVENT_CONTAINER, EVENT_PEER, Failpoint, Fault, Links, ScenarioStep, StepAction,
};
use squall_scenario::timeline::TimelineEvent;

use super::ScenarioRun;
use crate::platform::{ArmedFailpoint, FailpointHit, HeldCall};
use crate::runner::faults::FailpointNames;

/// The state of the failpoints, by timeline event id.
#[derive(Default)]
pub(super) struct Failpoints {
    armed: BTreeMap<usize, ArmedStep>,
    /// The stalled threads, each with the name of its container.
    stalled: BTreeMap<usize, (String, FailpointHit)>,
    /// The failpoints that have fired, and whose action follows a `delay`.
    delayed: BTreeSet<usize>,
    /// The ends of the connections that are reset when their messages are released.
    resets: BTreeMap<usize, Links>,
    fired: BTreeMap<usize, Failpoint>,
}

struct ArmedStep {
    step: ScenarioStep,
    when: Failpoint,
    names: FailpointNames,
    armed: ArmedFailpoint,
}

impl Failpoints {
    pub(super) fn fired_count(&self) -> usize {
        self.fired.len()
    }

    /// Waits until an armed failpoint fires, and returns its event id. Cancel-safe.
    pub(super) async fn next_hit(&mut self) -> (usize, FailpointHit) {
        poll_fn(|cx| {
            let hit = self.armed.iter_mut().find_map(|(id, ArmedStep { armed, .. })| {
                match armed.hit.poll_unpin(cx) {
                    Poll::Ready(hit) => Some((*id, hit)),
                    Poll::Pending => None,
                }
            });
            hit.map_or(Poll::Pending, Poll::Ready)
        })
        .await
    }
}

impl ScenarioRun<'_> {
    /// Arms the failpoint of a step or, for an undo event, disarms it.
    pub(super) fn execute_failpoint(&mut self, event: &TimelineEvent, when: &Failpoint) {
        if event.undo {
            return self.disarm(event.id);
        }
        let step = ScenarioStep::clone(&event.step);
        let when = when.clone();
        match self.faults.arm(&when, step.stall().is_some()) {
            Ok((names, armed)) => {
                self.failpoints.armed.insert(event.id, ArmedStep { step, when, names, armed });
            }
            Err(why) if self.faults.may_lack_roles() => self.report_miss(&when, &step.action, &why),
            Err(why) => self.fail_step(&format!("the failpoint {when}"), &why),
        }
    }

    /// Applies the armed failpoints to the hosts that their names now match.
    pub(super) fn update_failpoint_scopes(&self) {
        for ArmedStep { names, armed, .. } in self.failpoints.armed.values() {
            (armed.set_scope)(self.faults.scope(names));
        }
    }

    /// Arms the failpoints on calls that are next and due. A timer would miss the first requests of
    /// a phase, and delay its workload relative to a run without the failpoint.
    pub(super) fn arm_due_calls(&mut self) {
        let now = self.now();
        let is_due = |event: &TimelineEvent| {
            event.at <= now && event.step.when.as_ref().is_some_and(Failpoint::is_on_calls)
        };
        while self.pending.front().is_some_and(is_due) {
            self.execute_next();
        }
    }

    /// Schedules the action of a failpoint that has fired, and the undo event of that action.
    pub(super) fn fire(&mut self, id: usize, mut hit: FailpointHit) {
        let Some(ArmedStep { mut step, when, .. }) = self.failpoints.armed.remove(&id) else {
            return;
        };
        self.pending.retain(|event| event.id != id);
        self.failpoints.fired.insert(id, when.clone());
        let container = self.faults.container_name(hit.host).unwrap_or(when.target.value);
        let stall = step.stall();
        self.faults.record_hit(id, &container, &hit, stall);
        for name in step.action.names_mut().into_iter().filter(|name| *name == EVENT_CONTAINER) {
            name.clone_from(&container);
        }
        if let Some(call) = hit.call.take() {
            self.bind_call(id, &mut step, &container, call);
        }

        let due = self.now();
        let at = due + step.action_delay();
        let step = Arc::new(ScenarioStep { when: None, ..step });
        let event =
            |at, undo| TimelineEvent { at, due, step: step.clone(), injection: None, undo, id };
        self.pending.extend(step.duration.map(|duration| event(at + duration, true)));
        self.pending.push_front(event(at, false));

        if when.delay.is_some() {
            self.failpoints.delayed.insert(id);
            self.pending.extend(stall.map(|stall| {
                let action = StepAction::on_hosts(Fault::Stall(stall), Vec::new());
                let step = ScenarioStep { action, duration: None, ..ScenarioStep::clone(&step) };
                TimelineEvent { step: Arc::new(step), ..event(due + stall, false) }
            }));
        }
        if stall.is_some() {
            self.failpoints.stalled.insert(id, (container, hit));
        } else if when.delay.is_none() {
            // A timer would let the container run until the next millisecond. The platform applies
            // the action before it resumes the container, although `hit` is dropped here.
            self.execute_next();
        }
        self.sort_pending();
    }

    /// Resolves the names `peer` and `call` in the action of a failpoint on calls.
    fn bind_call(&mut self, id: usize, step: &mut ScenarioStep, caller: &str, call: HeldCall) {
        let callee = self.faults.container_name(call.callee);
        for name in step.action.names_mut().into_iter().filter(|name| *name == EVENT_PEER) {
            callee.iter().for_each(|callee| name.clone_from(callee));
        }
        if step.action.resets_call() {
            // The release performs the reset, even if the end of the phase cuts the stall short.
            let _ = call.reset.send(()); // fails only if the simulation is ending
            let stall = Fault::Stall(step.stall().unwrap_or_default());
            step.action = StepAction::on_hosts(stall, Vec::new());
            let ends = [Some(caller.to_owned()), callee];
            let [caller, callee] = ends.map(|name| name.map(|name| vec![name.into()]));
            self.failpoints.resets.insert(id, Links::between(caller, callee));
        }
    }

    /// Releases the stalled threads whose action, or whose stall before a delay, is no longer pending.
    pub(super) fn release_stalls(&mut self) {
        let pending = |id: usize| self.pending.iter().filter(move |it| it.id == id && !it.undo);
        let delayed = &mut self.failpoints.delayed;
        delayed.retain(|id| pending(*id).next().is_some());
        let is_over = |id: usize| !pending(id).any(|it| !delayed.contains(&id) || is_stall(it));

        for (id, links) in self.failpoints.resets.extract_if(.., |id, _| is_over(*id)) {
            self.faults.record_call_reset(id, &links);
        }
        for (id, (container, _)) in self.failpoints.stalled.extract_if(.., |id, _| is_over(*id)) {
            self.faults.record_stall_end(id, &container);
        }
    }

    /// Disarms all failpoints.
    pub(super) fn disarm_all(&mut self) {
        while let Some(&id) = self.failpoints.armed.keys().next() {
            self.disarm(id);
        }
    }

    /// Disarms all failpoints and cancels all stalls and delays, with their actions.
    pub(super) fn cancel_failpoints(&mut self) {
        self.disarm_all();
        let Failpoints { stalled, delayed, .. } = &self.failpoints;
        let is_waiting =
            |it: &TimelineEvent| stalled.contains_key(&it.id) || delayed.contains(&it.id);
        let (cancelled, others): (VecDeque<_>, _) =
            std::mem::take(&mut self.pending).into_iter().partition(is_waiting);
        self.pending = others;
        for event in cancelled.iter().filter(|event| !event.undo && !is_stall(event)) {
            let when = self.failpoints.fired[&event.id].clone();
            let wait = if when.delay.is_some() { "delay" } else { "stall" };
            let reason = format!("skipped, because its {wait} was cut short");
            self.report_miss(&when, &event.step.action, &reason);
        }
        self.release_stalls();
    }

    /// Disarms a failpoint, if it has not fired, and reports it.
    fn disarm(&mut self, id: usize) {
        let Some(ArmedStep { step, when, armed, .. }) = self.failpoints.armed.remove(&id) else {
            return;
        };
        let reason = match (armed.count)() {
            0 => "it never fired, because the event did not occur".to_owned(),
            count => format!("it never fired: `nth` is {}, but the count was {count}", when.nth),
        };
        self.report_miss(&when, &step.action, &reason);
    }

    /// Reports a step whose action was not executed.
    fn report_miss(&mut self, when: &Failpoint, action: &StepAction, reason: &str) {
        let what = format!("the failpoint {when}");
        if let StepAction::Exec(exec) = action
            && !action.is_fault()
        {
            self.commands.give_up(exec, format!("{what}: {reason}"));
        }
        self.faults.record_miss(&what, reason, when.is_optional);
    }
}

fn is_stall(event: &TimelineEvent) -> bool {
    matches!(event.step.action.fault(), Some(Fault::Stall(_)))
}
