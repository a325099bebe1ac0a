//! `roles`: names for whoever is something at the time of a step, as the one who leads.
//!
//! Who that is follows from what containers write, so a story names it in every world and at every seed.
//! Deliberately absent: roles in documents of Chaos Mesh, whose selectors know labels alone.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use squall_yaml::{FileProblems, MergedFields, OrderedMap, SingleOrMany};

use super::Located;
use super::values::{NamesForm, NonEmptyList};

/// A name for one container of several, decided when a step needs it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ScenarioRole {
    pub name: Located<String>,
    /// Who can have it: services or containers, with `*` for anything.
    pub of: Vec<Located<String>>,
    pub who: RoleRule,
}

/// Which of several has a role.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum RoleRule {
    /// The one that was the last to write a line with this in it.
    LastSaid(String),
    /// The first, in the order of the manifest, that has none of these other roles.
    Not(SingleOrMany<Located<String>>),
}

/// Who can have a role.
#[derive(Deserialize, Serialize, JsonSchema)]
pub(super) struct Candidates {
    /// Services or containers, with `*` for anything.
    of: NamesForm,
}

pub(super) type RolesForm = OrderedMap<Located<String>, MergedFields<Candidates, RoleRule>>;

pub(super) fn read_all(
    OrderedMap(roles): RolesForm,
    problems: &mut FileProblems,
) -> Vec<ScenarioRole> {
    let roles = roles.into_iter().map(|(name, form)| ScenarioRole {
        name,
        of: form.common.of.0,
        who: form.own,
    });
    let roles: Vec<ScenarioRole> = roles.collect();
    let help = "`not` names other roles of this scenario: `not: etcd-leader`";
    for (place, role) in roles.iter().enumerate() {
        // So no role is defined by itself.
        let is_usable = |name: &str| {
            let mut named = roles.iter().enumerate().filter(|(_, one)| one.name.value == name);
            named.any(|(at, one)| at < place || matches!(one.who, RoleRule::LastSaid(_)))
        };
        match &role.who {
            RoleRule::Not(SingleOrMany(others)) if others.is_empty() => {
                problems.complain(role.name.line, "`not` names no role", help);
            }
            RoleRule::Not(SingleOrMany(others)) => {
                for other in others.iter().filter(|other| !is_usable(&other.value)) {
                    let message = format!(
                        "`{}` is neither a role with `last_said` nor one above",
                        other.value
                    );
                    problems.complain(other.line, message, help);
                }
            }
            RoleRule::LastSaid(text) if text.trim().is_empty() => {
                problems.add(role.name.line, "every line has an empty text in it");
            }
            RoleRule::LastSaid(_) => {}
        }
    }
    roles
}

pub(super) fn form(roles: &[ScenarioRole]) -> RolesForm {
    let form = |role: &ScenarioRole| {
        let common = Candidates { of: NonEmptyList(role.of.clone()) };
        let own = role.who.clone();
        (role.name.clone(), MergedFields { common, own })
    };
    OrderedMap(roles.iter().map(form).collect())
}

#[cfg(test)]
mod tests {
    use crate::Scenario;

    #[test]
    fn not_names_a_role_that_does_not_depend_on_this_one() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("x.yaml");
        for (roles, complaint) in [
            ("{a: {of: x, not: []}}", "`not` names no role"),
            ("{a: {of: x, not: a}}", "`a` is neither"),
            ("{a: {of: x, not: b}, b: {of: x, not: a}}", "`b` is neither"),
        ] {
            let text = format!("scenario: x\nsystem: {{compose: c.yml}}\nroles: {roles}\n");
            std::fs::write(&path, text).unwrap();
            let errors = Scenario::open(&path).unwrap_err().to_string();
            assert!(errors.contains(complaint), "{errors}");
        }
    }
}
