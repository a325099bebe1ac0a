//! Who has a role now: the container that a step means by it.

use std::collections::BTreeMap;

use squall_chaos::SelectablePod;
use squall_record::Line;

use super::Director;
use squall_story::file::{RoleRule, ScenarioRole, StepAction, texts};
use squall_story::timeline::TimelineEvent;

/// Who was meant by the steps that name a role, so that what ends a step means the same.
#[derive(Default)]
pub(super) struct RoleBindings(BTreeMap<usize, StepAction>);

impl RoleBindings {
    /// What an event's act means now, or meant when it began; `None` if that never began. The error says
    /// which role nobody has.
    pub(super) fn of(
        &mut self,
        event: &TimelineEvent,
        act: &StepAction,
        director: &Director,
    ) -> Result<Option<StepAction>, String> {
        let mut act = act.clone();
        let mut named: Vec<(&mut String, &ScenarioRole)> = Vec::new();
        for name in act.names_mut() {
            if let Some(role) = role(&director.scenario.roles, name) {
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
            *name = played_by(role, director)?;
        }
        self.0.insert(event.id, act.clone());
        Ok(Some(act))
    }
}

fn role<'a>(roles: &'a [ScenarioRole], name: &str) -> Option<&'a ScenarioRole> {
    roles.iter().find(|role| role.name.value == name)
}

fn played_by(role: &ScenarioRole, director: &Director) -> Result<String, String> {
    let (of, name) = (texts(&role.of), &role.name.value);
    let workloads = director.journal.workloads();
    let is_one = |host: &str| of.iter().any(|wanted| workloads.fits(wanted, host));
    match &role.who {
        RoleRule::LastSaid(said) => director.journal.with(|_, log| {
            let mut lines = log.lines.iter().rev();
            let is_it =
                |line: &&Line| line.text.contains(said.as_str()) && is_one(line.host.as_str());
            let last = lines.find(is_it).map(|line| line.host.to_string());
            last.ok_or_else(|| {
                let of = of.join(", ");
                format!("nobody is `{name}`: none of {of} has written `{said}`")
            })
        }),
        RoleRule::Not(other_roles) => {
            let taken = other_roles.0.iter().map(|other| {
                match self::role(&director.scenario.roles, other) {
                    Some(other) => played_by(other, director),
                    None => Err(format!("no role `{}`", other.value)),
                }
            });
            let taken: Vec<String> = taken.collect::<Result<_, _>>()?;
            let mut others = director.system.members().into_iter().filter(|pod| {
                let SelectablePod { name, containers, .. } = &pod.member;
                !taken.contains(name) && containers.iter().chain([name]).any(|name| is_one(name))
            });
            let first = others.next().map(|pod| pod.member.name);
            first.ok_or_else(|| format!("nobody is `{name}`: there is only {}", taken.join(", ")))
        }
    }
}
