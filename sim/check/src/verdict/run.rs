//! The facts of a record that several checks share.

use squall_record::{
    Event, Invariant, Name, Pods, ProcessExit, ProcessLife, Property, PropertyExample,
    PropertyKind, RequestRecord, RunRecord, Symptom, Terminator,
};

use super::{Controls, ExitRule, Rules};
use crate::symptom::last_output;
use crate::targets::is_called;

/// The end of a period that lasts until the end of the record.
pub(super) const ONGOING: u64 = u64::MAX;

pub(super) struct Run<'a> {
    pub(super) rules: &'a Rules,
    pub(super) record: &'a RunRecord,
    /// Those of `record`, except in a run that is in progress.
    pub(super) requests: &'a [RequestRecord],
    pub(super) controls: &'a Controls,
    pub(super) pods: Pods<'a>,
    pub(super) lives: Vec<ProcessLife<'a>>,
    /// The time of the first step that the baseline does not have.
    pub(super) first_fault_us: Option<u64>,
}

/// An exit of a container that no step caused.
#[derive(Clone, Copy)]
pub(super) struct Exit<'a> {
    pub(super) life: &'a ProcessLife<'a>,
    pub(super) exit: ProcessExit,
    pub(super) rule: Option<ExitRule>,
}

impl<'a> Run<'a> {
    pub(super) fn new(rules: &'a Rules, record: &'a RunRecord, controls: &'a Controls) -> Self {
        let pods = Pods::new(&record.changes);
        let lives = ProcessLife::all(record, &pods);
        let first_fault = record
            .events
            .iter()
            .find(|it| it.event.fault().is_some() || matches!(it.event, Event::TimeSkipped { .. }));
        let first_fault_us = first_fault.map(|it| it.at_us);
        Self { rules, record, requests: &record.requests, controls, pods, lives, first_fault_us }
    }

    /// Returns the exits that no step caused, until the end of the run and in time order.
    pub(super) fn exits(&self) -> Vec<Exit<'_>> {
        let unplanned = self.lives.iter().filter(|it| it.terminator != Some(Terminator::Step));
        let mut all = Vec::from_iter(unplanned.filter_map(|life| {
            let exit = life.exit.filter(|exit| self.is_before_end(exit.at_us))?;
            Some(Exit { life, exit, rule: self.exit_rule(life.container) })
        }));
        all.sort_by_key(|it| it.exit.at_us);
        all
    }

    /// Returns the end of the wait for a restart after the exit of `life`, or [`ONGOING`].
    pub(super) fn restart_us(&self, life: &ProcessLife<'_>, exit: ProcessExit) -> u64 {
        let mut own = self.lives.iter().filter(|it| it.container == life.container);
        // A container that a step has stopped or removed does not wait.
        let is_waiting = life.pod.is_some_and(|pod| !pod.is_final && !pod.is_terminating());
        let unstarted_us = if is_waiting { ONGOING } else { exit.at_us };
        own.find(|it| it.started_us > life.started_us).map_or(unstarted_us, |it| it.started_us)
    }

    pub(super) fn exit_rule(&self, container: &Name) -> Option<ExitRule> {
        let all = self.rules.exits.iter();
        let matching =
            all.filter(|(pattern, _)| is_called(self.record, container.as_str(), pattern));
        matching.max_by_key(|(pattern, _)| pattern.replace('*', "").len()).map(|(_, rule)| *rule)
    }

    pub(super) fn has_started(&self) -> bool {
        self.record.ended_us.is_some()
    }

    pub(super) fn is_before_end(&self, at_us: u64) -> bool {
        self.record.ended_us.is_none_or(|end_us| at_us <= end_us)
    }

    /// Returns the time of the first deployment.
    pub(super) fn deployed_us(&self) -> Option<u64> {
        self.record.events.iter().find(|it| it.is_deployment()).map(|it| it.at_us)
    }

    /// Returns the advice to allow a failure at `at_us`, unless that could hide the defect of a release.
    pub(super) fn help(&self, at_us: u64, text: String) -> Option<String> {
        self.deployed_us().is_none_or(|deployed_us| at_us < deployed_us).then_some(text)
    }

    /// Returns true if the baseline with the same seed is identical to the run until `at_us`.
    pub(super) fn is_before_faults(&self, at_us: u64) -> bool {
        self.first_fault_us.is_none_or(|fault_us| at_us < fault_us)
    }

    pub(super) fn service(&self, container: &'a Name) -> &'a str {
        self.pods.service(container.as_str())
    }

    pub(super) fn is_error(&self, request: &RequestRecord) -> bool {
        self.rules.is_error(request)
    }

    /// Returns a failed result with the last output of `container` until `at_us`. The symptom has
    /// `class`, and the error message in that output.
    pub(super) fn violation(
        &self,
        (container, at_us): (&Name, u64),
        exit_status: Option<i32>,
        class: String,
        detail: String,
    ) -> Invariant {
        let (excerpt, message) = last_output(self.record, container, at_us);
        let details = if excerpt.is_empty() { Default::default() } else { excerpt.into() };
        let example = PropertyExample { at_us, container: container.clone(), details, exit_status };
        let property =
            Property { kind: PropertyKind::Default, location: None, example: Some(example) };
        Invariant {
            passed: Some(false),
            detail,
            property: Some(property),
            symptom: Some(Symptom { class, message, ..Symptom::default() }),
            ..Invariant::default()
        }
    }
}

/// Removes the error message from the symptom of a result, because it does not identify the failure.
pub(super) fn without_message(mut result: Invariant) -> Invariant {
    result.symptom.iter_mut().for_each(|symptom| symptom.message.clear());
    result
}
