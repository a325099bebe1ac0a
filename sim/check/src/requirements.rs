//! Validates an invariant's requirements on the scenario's clients and phases. The scenario parser
//! supplies a [`ScenarioInfo`], so this crate does not depend on the file format.

use std::fmt;
use std::ops::Deref;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use squall_yaml::{FileProblems, InvalidValue, Located, suggestion};

/// The clients and phases of a scenario.
#[derive(Clone, Debug, Default)]
pub struct ScenarioInfo<'a> {
    pub clients: Vec<Client<'a>>,
    pub phases: Vec<&'a str>,
    pub generated_workload: Option<WorkloadInfo>,
}

/// A generated workload. It always ends with final reads.
#[derive(Clone, Copy, Debug)]
pub struct WorkloadInfo {
    /// The sum of the initial balances, if it generates transfers.
    pub bank_total: Option<i64>,
}

#[derive(Clone, Copy, Debug)]
pub struct Client<'a> {
    pub name: &'a str,
    /// Whether the client extracts `backend` from responses.
    pub names_backend: bool,
    /// Whether the client extracts a numeric `value` from responses.
    pub reads_number: bool,
    /// Whether the client stores response bodies (`keep_body`).
    pub keeps_bodies: bool,
}

/// The name of a client or phase, with its source line. Equality ignores the line.
#[derive(Clone, Debug, Default, Deserialize, Serialize, JsonSchema)]
#[serde(transparent)]
pub struct SpannedName(Located<String>);

impl SpannedName {
    /// Returns true if the name is from a scenario file rather than a default.
    pub fn is_explicit(&self) -> bool {
        self.0.line > 0
    }
}

impl PartialEq for SpannedName {
    fn eq(&self, other: &Self) -> bool {
        **self == **other
    }
}

impl Deref for SpannedName {
    type Target = str;

    fn deref(&self) -> &str {
        &self.0.value
    }
}

impl fmt::Display for SpannedName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self)
    }
}

impl<T: Into<String>> From<T> for SpannedName {
    fn from(name: T) -> Self {
        let value = name.into();
        Self(Located { line: 0, value })
    }
}

/// The context in which an invariant declares and validates its requirements.
pub struct InvariantRequirements<'a> {
    pub(crate) name: &'static str,
    pub(crate) line: u32,
    pub(crate) scenario: &'a ScenarioInfo<'a>,
    pub(crate) problems: &'a mut FileProblems,
}

impl<'a> InvariantRequirements<'a> {
    pub fn generated_workload(&self) -> Option<WorkloadInfo> {
        self.scenario.generated_workload
    }

    pub fn clients(&self) -> &'a [Client<'a>] {
        &self.scenario.clients
    }

    /// Reports an error in the invariant's parameters.
    pub fn error(&mut self, message: &str, help: &str) {
        let message = format!("`{}` {message}", self.name);
        self.problems.add(self.line, InvalidValue::new(message, help));
    }

    /// Requires the client `name`, which the parameter `key` specifies.
    pub fn client(&mut self, key: &str, name: &SpannedName) -> Option<Client<'a>> {
        let mut clients = self.clients().iter();
        let found = clients.find(|client| *client.name == **name);
        if found.is_none() && !name.is_explicit() {
            let message =
                format!("needs a client `{name}`, but the scenario does not define that client");
            let help = format!("write `- {}: {{{key}: CLIENT}}`", self.name);
            self.error(&message, &help);
        } else if found.is_none() {
            let names: Vec<&str> = self.clients().iter().map(|client| client.name).collect();
            self.unknown("client", name, &names);
        }
        found.copied()
    }

    /// Like [`Self::client`], but replaces an empty `name` with that of the first client.
    pub fn client_or_first(&mut self, key: &str, name: &mut SpannedName) {
        match self.clients().first() {
            _ if !name.is_empty() => _ = self.client(key, name),
            Some(first) => *name = first.name.into(),
            None => self.error("needs a client, but there is none", "add one"),
        }
    }

    /// Requires a client that extracts a `value`.
    pub fn client_with_number(&mut self, key: &str, name: &SpannedName) {
        let client = self.client(key, name);
        if client.is_some_and(|client| !client.reads_number) {
            let message = format!(
                "the client `{name}` has no `value` key, so it reads no number from its responses"
            );
            let help = "specify where the number is in the response, for example `value: $.users`";
            self.add(name, InvalidValue::new(message, help));
        }
    }

    /// Requires a client with `keep_body: true`.
    pub fn client_with_bodies(&mut self, key: &str, name: &SpannedName) {
        let client = self.client(key, name);
        if client.is_some_and(|client| !client.keeps_bodies) {
            let message = format!("the client `{name}` does not store response bodies");
            self.add(name, InvalidValue::new(message, "give it `keep_body: true`"));
        }
    }

    /// Requires the phase `name`.
    pub fn phase(&mut self, name: &SpannedName) {
        if !self.scenario.phases.contains(&&**name) {
            self.unknown("phase", name, &self.scenario.phases);
        }
    }

    fn unknown(&mut self, what: &str, name: &SpannedName, known: &[&str]) {
        let help = suggestion(name, known);
        self.add(name, InvalidValue::new(format!("the scenario has no {what} `{name}`"), help));
    }

    fn add(&mut self, name: &SpannedName, problem: InvalidValue) {
        let line = if name.is_explicit() { name.0.line } else { self.line };
        self.problems.add(line, problem);
    }
}
