//! What a run tested. Reports show it next to the verdict.

use std::collections::{BTreeMap, BTreeSet};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::operation::Operation;
use crate::untrusted::{list_names, one_line};
use crate::{
    ContactKind, Event, FailoverCounts, Outcome, Pods, RunRecord, State, UncheckedRequest,
    Verified, WriteRule,
};

/// Maximum number of services, and of settings, that are named next to a verdict.
const NAMES_MAX: usize = 5;

const NAME_CHARS_MAX: usize = 40;

/// What the workload of a run or a sweep exercised.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Scope {
    /// `None` if the run had no workload.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub access: Option<Access>,
    /// The services that exchanged no application data with another host. Excludes jobs, skipped
    /// containers and the services that ran the workload. Only the simulation observes this.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub no_traffic: BTreeSet<String>,
    /// The keys of the [ignored settings](crate::Summary::ignored).
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub unsimulated: BTreeSet<String>,
    /// `None` if the scenario has no role for a leader.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failovers: Option<FailoverCounts>,
    /// `None` unless a run has passed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub verified: Option<Verified>,
    /// For each write, the rules that were decided for it, and whether they hold.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub writes: BTreeMap<String, BTreeMap<WriteRule, bool>>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub unchecked: Vec<UncheckedRequest>,
    /// True if a test command stopped at a failure that a finding accepts.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub has_unrun_tests: bool,
}

/// Whether a workload wrote. The access of a whole workload is the maximum of its parts.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "snake_case")]
pub enum Access {
    ReadsOnly,
    /// The workload may have written, for example through a command.
    Unknown,
    Writes,
}

impl Scope {
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Returns the lowest access of several scenarios, and the services that had no traffic in at
    /// least one of them.
    pub(crate) fn narrowest<'a>(scenarios: impl Iterator<Item = &'a Self>) -> Self {
        let mut all = Self::default();
        for scope in scenarios {
            all.access = all.access.into_iter().chain(scope.access).min();
            all.no_traffic.extend(scope.no_traffic.iter().cloned());
            all.accumulate(scope);
        }
        all
    }

    /// Adds the scope of another run of the same scenario.
    pub fn extend(&mut self, other: &Self) {
        match (self.access, other.access) {
            (_, None) => {}
            (None, _) => self.no_traffic.clone_from(&other.no_traffic),
            _ => self.no_traffic.retain(|service| other.no_traffic.contains(service)),
        }
        self.access = self.access.max(other.access);
        self.accumulate(other);
    }

    /// Adds the fields that combine in the same way for runs and for scenarios.
    fn accumulate(&mut self, other: &Self) {
        self.unsimulated.extend(other.unsimulated.iter().cloned());
        self.has_unrun_tests |= other.has_unrun_tests;
        if let Some(verified) = &other.verified {
            self.verified.get_or_insert_default().extend(verified);
        }
        for (write, rules) in &other.writes {
            let own = self.writes.entry(write.clone()).or_default();
            rules.iter().for_each(|(rule, holds)| *own.entry(*rule).or_insert(true) &= holds);
        }
        if self.unchecked != other.unchecked {
            let new = other.unchecked.iter().filter(|it| !self.unchecked.contains(it));
            self.unchecked.extend(Vec::from_iter(new.cloned()));
        }
        if let Some(counts) = other.failovers {
            *self.failovers.get_or_insert_default() += counts;
        }
    }

    /// Returns ` [reads only; no traffic: db; not simulated: ulimits]`, or an empty string
    /// if none of the parts applies.
    pub fn verdict_suffix(&self) -> String {
        let access = match self.access {
            Some(Access::ReadsOnly) => Some("reads only".to_owned()),
            Some(Access::Writes) => Some("with writes".to_owned()),
            Some(Access::Unknown) | None => None,
        };
        let parts = [
            access,
            list("no traffic:", &self.no_traffic),
            list("not simulated:", &self.unsimulated),
            list("not checked:", &self.unchecked.iter().map(|it| it.request.clone()).collect()),
            self.has_unrun_tests
                .then(|| "the tests after the accepted failure did not run".to_owned()),
        ];
        let text = Vec::from_iter(parts.into_iter().flatten()).join("; ");
        if text.is_empty() { text } else { format!(" [{text}]") }
    }
}

impl RunRecord {
    /// Returns the services that never listened, exited with status 0 before any step terminated a
    /// process, and were not restarted by their restart policy.
    pub fn completed_jobs(&self) -> BTreeSet<String> {
        let pods = Pods::new(&self.changes);
        let first_step = self.events.iter().find(|timed| timed.event.ends_processes());
        let end_us = first_step.map_or(u64::MAX, |timed| timed.at_us);
        let mut statuses = BTreeMap::new();
        for timed in self.events.iter().filter(|timed| timed.at_us < end_us) {
            if let Event::ContainerExited(status) = timed.event {
                statuses.insert(pods.service(timed.host.as_str()), status);
            }
        }
        for contact in self.contacts.iter().flatten().filter(|it| it.kind == ContactKind::Listen) {
            statuses.remove(pods.service(contact.peer.as_str()));
        }
        let changes = self.changes.iter().filter(|change| change.at_us < end_us);
        let stopped = changes.filter_map(|change| match &change.state {
            State::Pod(pod) if pod.is_final => Some(pod.workload.as_str()),
            _ => None,
        });
        stopped.filter(|service| statuses.get(service) == Some(&0)).map(str::to_owned).collect()
    }
}

impl Operation {
    /// Returns the access that the history checkers define for the operation's function. A failed
    /// operation has not written.
    pub fn access(&self) -> Access {
        let steps = self.input.as_array().map(Vec::as_slice).unwrap_or_default();
        match self.f.as_str() {
            _ if self.outcome == Outcome::Failed => Access::ReadsOnly,
            "read" | "get" => Access::ReadsOnly,
            "add" | "append" | "cas" | "delete" | "enqueue" | "increment" | "transfer"
            | "write" => Access::Writes,
            "txn" if steps.iter().any(|step| step[0] == "append") => Access::Writes,
            _ => Access::Unknown,
        }
    }
}

fn list(label: &str, names: &BTreeSet<String>) -> Option<String> {
    let listed = list_names(names.iter().map(|name| one_line(name, NAME_CHARS_MAX)), NAMES_MAX);
    (!names.is_empty()).then(|| format!("{label} {listed}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn scope(access: Access, no_traffic: &str) -> Scope {
        let no_traffic = no_traffic.split(' ').map(str::to_owned).collect();
        Scope { access: Some(access), no_traffic, ..Scope::default() }
    }

    #[test]
    fn one_scenario_does_not_hide_the_scope_of_another() {
        let scopes = [scope(Access::ReadsOnly, "db"), scope(Access::Writes, "queue")];
        assert_eq!(Scope::narrowest(scopes.iter()), scope(Access::ReadsOnly, "db queue"));
    }

    #[test]
    fn scope_of_several_runs_is_their_union() {
        let mut all = Scope::default();
        assert_eq!(all.verdict_suffix(), "");
        all.extend(&scope(Access::ReadsOnly, "db queue"));
        assert_eq!(all.verdict_suffix(), " [reads only; no traffic: db, queue]");
        all.extend(&Scope::default());
        all.extend(&scope(Access::Unknown, "api queue"));
        assert_eq!(all.verdict_suffix(), " [no traffic: queue]");
        all.extend(&scope(Access::Writes, "api db"));
        assert_eq!(all.verdict_suffix(), " [with writes]");
    }
}
