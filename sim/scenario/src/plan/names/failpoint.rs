//! Resolves the names in failpoints, and checks that steps which need a guest target one.

use squall_host::{Diagnostic, Origin, pattern};

use super::{TargetLookup, use_real_help};
use crate::file::{EVENT_CONTAINER, EVENT_PEER, FailpointEvent, Located, ScenarioStep};

impl TargetLookup<'_> {
    pub(super) fn step(&mut self, step: &ScenarioStep) {
        let Some(failpoint) = &step.when else { return self.action(&step.action) };
        let target = &failpoint.target;
        let observed: Vec<Located<String>> = if target.value.contains('*') {
            self.pattern(target);
            let names = self.outline.units.iter().map(|unit| unit.name.clone());
            let names = names.filter(|name| pattern::text(&target.value, name));
            names.map(|value| Located { line: target.line, value }).collect()
        } else {
            self.target(target);
            vec![target.clone()]
        };
        if let Some(peer) = failpoint.peer() {
            self.end(peer);
        }
        let is_on_calls = failpoint.is_on_calls();
        if let FailpointEvent::Syscall(_) = &failpoint.event {
            observed.iter().for_each(|name| self.guest(name, "a failpoint at a syscall"));
        } else if step.stall().is_some() && !is_on_calls {
            observed.iter().for_each(|name| self.guest(name, "`stall`"));
        }
        let Some(first) = observed.iter().find(|name| self.is_known(name)) else { return };
        if is_on_calls && step.action.resets_call() {
            return;
        }
        let mut action = step.action.clone();
        for name in action.names_mut() {
            if *name == EVENT_CONTAINER {
                name.clone_from(&first.value);
            } else if is_on_calls && *name == EVENT_PEER {
                name.clone_from(&failpoint.peer().unwrap_or(first).value);
            }
        }
        self.action(&action);
    }

    /// Reports a target that is emulated, although `feature` works only in guests.
    pub(super) fn guest(&mut self, name: &Located<String>, feature: &str) {
        let numbered = name.value.rsplit_once('-').filter(|(_, it)| it.parse::<u32>().is_ok());
        let service = numbered.map(|(service, _)| service);
        let is_guest =
            self.runs_guest(&name.value) || service.is_some_and(|it| self.runs_guest(it));
        if self.is_known(name) && !is_guest {
            let message = format!("{feature} is not supported in an emulated container");
            let origin = Origin::new(self.problems.file().clone(), name.line);
            self.problems
                .extend(Diagnostic::at(origin, message).help(use_real_help(name)).unsupported());
        }
    }
}
