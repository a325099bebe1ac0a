//! A client's `effects` key, and the division of its flow into writes and reads.

use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use squall_yaml::InvalidValue;

use super::{FlowRequest, FlowStep, ScenarioClient};
use crate::file::template;
use crate::units::Time;

/// How the effects of a flow's writes are checked.
#[derive(Clone, Copy, Debug, PartialEq, Deserialize, Serialize, JsonSchema)]
#[serde(default)]
#[schemars(rename = "Effects")]
pub struct EffectSettings {
    /// How long an effect may take to appear in reads. A write with status 202 has at least 70m.
    /// Default: 60s.
    pub lag: Time,
}

impl Default for EffectSettings {
    fn default() -> Self {
        Self { lag: Time(Duration::from_secs(60)) }
    }
}

/// What a write does to its item, as far as its name shows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WriteKind {
    /// It sets the fields that it sends.
    Update,
    Delete,
    /// A creation, or an action such as a payment.
    Other,
}

impl WriteKind {
    /// Classifies a name such as `POST /items/${item}/edit` or `mutation removeItem`.
    pub fn of(name: &str) -> Self {
        let name = name.trim_end_matches('/');
        let all = words(&template::fill(name, |_| Some("")));
        // The name of a GraphQL operation commonly starts with its verb.
        let operation = all.get(1).filter(|_| !name.contains('/'));
        let has = |verbs: &[&str]| {
            verbs.iter().any(|verb| {
                all.iter().any(|it| it == verb) || operation.is_some_and(|it| it.starts_with(verb))
            })
        };
        if operation.is_some() && has(&["create"]) && all.iter().all(|it| it != "or") {
            Self::Other
        } else if has(&["delete", "remove", "destroy"]) {
            Self::Delete
        } else if has(&["update", "edit", "patch", "put"]) || name.ends_with('}') {
            Self::Update
        } else {
            Self::Other
        }
    }
}

impl FlowStep {
    pub fn request(&self) -> Option<&FlowRequest> {
        match self {
            Self::Request(request) => Some(request),
            Self::Think(_) => None,
        }
    }

    /// Returns the request of a read that shows effects. One that captures a value only prepares a write.
    pub fn observation(&self) -> Option<&FlowRequest> {
        self.request().filter(|it| it.is_read() && it.capture.is_empty())
    }
}

impl ScenarioClient {
    /// Returns the position in `flow` and the unique name of each write whose effect is checked.
    pub fn checked_writes(&self) -> Vec<(usize, String)> {
        let mut names = Vec::new();
        let mut all = Vec::new();
        for (position, step) in self.flow.iter().enumerate().filter(|_| self.effects.is_some()) {
            let Some(write) = step.request().filter(|it| !it.is_read()) else { continue };
            let name = read_or_write_name(write);
            let number = 1 + names.iter().filter(|it| **it == name).count();
            all.push((
                position,
                if number == 1 { name.clone() } else { format!("{name} ({number})") },
            ));
            names.push(name);
        }
        all
    }
}

/// Returns the name of a request without the names of its variables: `PUT /products/{id}`.
pub fn read_or_write_name(request: &FlowRequest) -> String {
    template::fill(&request.name(), |_| Some("{id}"))
}

/// Splits a name at separators and at capital letters, and converts it to lower case.
pub fn words(name: &str) -> Vec<String> {
    let mut spaced = String::new();
    let mut follows_lower = false;
    for c in name.chars() {
        if c.is_ascii_uppercase() && follows_lower {
            spaced.push(' ');
        }
        follows_lower = c.is_ascii_lowercase();
        spaced.push(if c.is_ascii_alphanumeric() { c.to_ascii_lowercase() } else { ' ' });
    }
    spaced.split_whitespace().map(str::to_owned).collect()
}

pub(super) fn check_flow(flow: &[FlowStep]) -> Result<(), InvalidValue> {
    let has_write = flow.iter().filter_map(FlowStep::request).any(|it| !it.is_read());
    if has_write && flow.iter().any(|step| step.observation().is_some()) {
        return Ok(());
    }
    let message = "`effects` needs a `flow` with a write, and with a read that has no `capture`";
    Err(InvalidValue::new(message, "write for example `flow: [post: /orders, get: /orders]`"))
}

#[cfg(test)]
mod tests {
    use super::WriteKind::{self, Delete, Other, Update};

    #[test]
    fn any_word_of_a_name_gives_its_kind() {
        assert_eq!(WriteKind::of("mutation createOrUpdateUser"), Update);
        let names = [
            "POST /deleteUser",
            "mutation productDelete",
            "PUT /a",
            "POST /a/${id}/",
            "POST /${edit}/editions",
        ];
        assert_eq!(names.map(WriteKind::of), [Delete, Delete, Update, Update, Other]);
        assert_eq!(
            ["mutation createStatusUpdate", "mutation deletetodo"].map(WriteKind::of),
            [Other, Delete]
        );
    }
}
