//! Resolves the roles that steps target to containers.

use std::collections::BTreeMap;

use squall_chaos::SelectablePod;
use squall_record::Line;

use super::Runner;
use squall_scenario::file::{RoleRule, ScenarioRole, StepAction, texts};
use squall_scenario::timeline::TimelineEvent;

/// The resolved action of each step that targets a role, so that healing it targets the same
/// container.
#[derive(Default)]
pub(super) struct RoleBindings(BTreeMap<usize, StepAction>);

impl RoleBindings {
    /// Resolves the roles in an event's action. For an undo event, returns the original resolution,
    /// or `None` if the step never started. Fails if a role matches no container.
    pub(super) fn resolve(
        &mut self,
        event: &TimelineEvent,
        runner: &Runner,
    ) -> Result<Option<StepAction>, String> {
        let mut act = event.step.action.clone();
        let mut named: Vec<(&mut String, &ScenarioRole)> = Vec::new();
        for name in act.names_mut() {
            if let Some(role) = role(&runner.scenario.roles, name) {
                named.push((name, role));
            }
        }
        if named.is_empty() {
            return Ok(Some(act));
        }
        if event.undo {
            return Ok(self.0.remove(&event.id));
        }
        for (name, role) in named {
            *name = resolve_role(role, runner)?;
        }
        self.0.insert(event.id, act.clone());
        Ok(Some(act))
    }
}

/// Returns the container that currently has the role `name`, or `name` itself if it is not a role.
pub(super) fn resolve_name(name: &str, runner: &Runner) -> Result<String, String> {
    match role(&runner.scenario.roles, name) {
        Some(role) => resolve_role(role, runner),
        None => Ok(name.to_owned()),
    }
}

fn role<'a>(roles: &'a [ScenarioRole], name: &str) -> Option<&'a ScenarioRole> {
    roles.iter().find(|role| role.name.value == name)
}

fn resolve_role(role: &ScenarioRole, runner: &Runner) -> Result<String, String> {
    let (of, name) = (texts(&role.among), &role.name.value);
    let workloads = runner.journal.workloads();
    let is_one = |host: &str| of.iter().any(|wanted| workloads.matches(wanted, host));
    match &role.rule {
        RoleRule::LastLogged(output) => runner.journal.with(|_, log| {
            let mut lines = log.lines.iter().rev();
            let is_it =
                |line: &&Line| line.text.contains(output.as_str()) && is_one(line.host.as_str());
            let last = lines.find(is_it).map(|line| line.host.to_string());
            last.ok_or_else(|| {
                let of = of.join(", ");
                format!("no container has the role `{name}`: none of {of} has logged `{output}`")
            })
        }),
        RoleRule::Not(other_roles) => {
            let taken =
                other_roles.0.iter().map(|other| match self::role(&runner.scenario.roles, other) {
                    Some(other) => resolve_role(other, runner),
                    None => Err(format!("unknown role `{}`", other.value)),
                });
            let taken: Vec<String> = taken.collect::<Result<_, _>>()?;
            let mut others = runner.system.members().into_iter().filter(|pod| {
                let SelectablePod { name, containers, .. } = &pod.member;
                !taken.contains(name) && containers.iter().chain([name]).any(|name| is_one(name))
            });
            let first = others.next().map(|pod| pod.member.name);
            first.ok_or_else(|| {
                format!("no container has the role `{name}`: there is only {}", taken.join(", "))
            })
        }
    }
}
