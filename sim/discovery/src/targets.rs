//! The services that experiments target, and their callers.

use std::collections::BTreeSet;

use squall_scenario::OutlineUnit;

use crate::experiment::ExperimentPlanner;
use crate::services::is_target;

/// A service, or several that are identical.
#[derive(Clone)]
pub(crate) struct Target<'a> {
    /// The first of `services`, preferably one that stores writes.
    pub(crate) unit: &'a OutlineUnit,
    pub(crate) services: Vec<String>,
    /// The roles of the leader and of a follower, if the containers form a cluster.
    pub(crate) roles: Option<[String; 2]>,
}

/// A container that a step targets.
pub(crate) struct Replica {
    /// How the name of an experiment refers to it.
    pub(crate) label: String,
    pub(crate) host: String,
}

impl Target<'_> {
    /// Returns the containers whose failures can differ: the leader and a follower, or else the first.
    pub(crate) fn replicas(&self) -> Vec<Replica> {
        match &self.roles {
            Some(roles) => {
                roles.iter().map(|it| Replica { label: it.clone(), host: it.clone() }).collect()
            }
            None => vec![self.first()],
        }
    }

    pub(crate) fn first(&self) -> Replica {
        let OutlineUnit { name, pods, .. } = self.unit;
        let label = if pods.len() == 1 { name } else { &pods[0] };
        Replica { label: label.clone(), host: pods[0].clone() }
    }
}

impl<'a> ExperimentPlanner<'a> {
    /// Returns the services that keep running: first those that requests reach, then other callees.
    pub(crate) fn units(&self) -> Vec<&'a OutlineUnit> {
        let units = self.plan.outline.units.iter();
        let mut all = Vec::from_iter(units.filter(|unit| is_target(self.plan, unit)));
        all.retain(|unit| !self.found.completed_jobs.contains(&unit.name));
        all.sort_by_key(|unit| {
            let is_reached = self.found.is_reached(&unit.name);
            (!is_reached, !self.found.calls.iter().any(|(_, callee)| *callee == unit.name))
        });
        all
    }

    /// Returns [`Self::units`], with identical ones combined.
    pub(crate) fn targets(&self) -> Vec<Target<'a>> {
        let mut all: Vec<Target<'_>> = Vec::new();
        for unit in self.units() {
            if all.iter().all(|it| !it.services.contains(&unit.name)) {
                let replicas =
                    self.found.replicas.iter().find(|it| it.services.contains(&unit.name));
                let services = replicas.map_or(vec![unit.name.clone()], |it| it.services.clone());
                let mut members = services.iter().filter_map(|name| self.plan.outline.unit(name));
                let unit = members.find(|it| self.is_datastore(it)).unwrap_or(unit);
                let roles = replicas.filter(|it| it.has_leader).map(|it| it.role_names());
                all.push(Target { unit, services, roles });
            }
        }
        all
    }

    /// Returns the other services that were seen to call one of `services`, or that declare it as a dependency.
    pub(crate) fn callers(&self, services: &[String]) -> Vec<String> {
        let calls = |caller: &OutlineUnit, callee: &String| {
            caller.dependencies.contains(callee)
                || self.found.calls.contains(&(caller.name.clone(), callee.clone()))
        };
        let others = self.units().into_iter().filter(|it| !services.contains(&it.name));
        let callers = others.filter(|it| services.iter().any(|callee| calls(it, callee)));
        Vec::from_iter(BTreeSet::from_iter(callers.map(|it| it.name.clone())))
    }

    /// Returns the first member of a cluster that other services call, unless they call all of them. It may have
    /// neither role.
    pub(crate) fn only_called_member(&self, target: &Target<'_>) -> Option<Replica> {
        let is_called = |member: &&String| {
            self.found
                .calls
                .iter()
                .any(|(caller, callee)| callee == *member && !target.services.contains(caller))
        };
        let called = Vec::from_iter(target.services.iter().filter(is_called));
        let name = called
            .first()
            .filter(|_| target.roles.is_some() && called.len() < target.services.len())?;
        Some(Replica { label: (*name).clone(), host: (*name).clone() })
    }

    /// Divides targets into groups whose members do not depend on each other.
    pub(crate) fn independent_groups(&self, targets: Vec<Target<'a>>) -> Vec<Vec<Target<'a>>> {
        let mut groups: Vec<Vec<Target<'_>>> = Vec::new();
        for target in targets {
            let is_related =
                |other: &Target<'_>| self.reaches(&target, other) || self.reaches(other, &target);
            match groups.iter_mut().find(|group| !group.iter().any(is_related)) {
                Some(group) => group.push(target),
                None => groups.push(vec![target]),
            }
        }
        groups
    }

    /// Returns true if `caller` calls `callee`, directly or through other services.
    fn reaches(&self, caller: &Target<'_>, callee: &Target<'_>) -> bool {
        let reaching = self.with_dependents(&callee.services);
        caller.services.iter().any(|it| reaching.contains(it))
    }

    /// Returns `services`, and those that call one of them directly or through others.
    pub(crate) fn with_dependents(&self, services: &[String]) -> Vec<String> {
        let mut reaching = services.to_vec();
        loop {
            let further = self.callers(&reaching);
            if further.is_empty() {
                return reaching;
            }
            reaching.extend(further);
        }
    }
}
