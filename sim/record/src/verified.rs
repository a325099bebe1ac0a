//! What a run that passed has verified, and the requests of its examples that it did not check.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::untrusted::{list_names, one_line};

/// Maximum number of writes, and of checks, that the line names.
const NAMES_MAX: usize = 3;

const NAME_CHARS_MAX: usize = 60;

/// What one or more runs that passed have verified.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Verified {
    /// For each kind of write, such as `POST /orders`, the number of items that the final reads returned.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub read_back: BTreeMap<String, u64>,
    /// The writes whose effect was compared under faults or with concurrent copies.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub effects: BTreeSet<String>,
    /// Whether the recovery from the faults was verified. `None` if no fault had an effect.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub recovery: Option<bool>,
    /// True if errors or unready containers remained, about as often as without faults.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub has_baseline_errors: bool,
    /// True if a check has failed, and a saved finding accepts that.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub has_accepted_failure: bool,
    /// The other declared checks that passed, except for the expectations of experiments.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub checks: BTreeSet<String>,
}

/// A request of the user's examples or of an OpenAPI document that is not sent, or whose effect is not checked.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct UncheckedRequest {
    /// The method and the path: `DELETE /orders/1`.
    pub request: String,
    pub reason: String,
}

impl Verified {
    /// Adds what another run has verified.
    pub fn extend(&mut self, other: &Self) {
        for (write, count) in &other.read_back {
            *self.read_back.entry(write.clone()).or_default() += count;
        }
        self.effects.extend(other.effects.iter().cloned());
        self.recovery = self.recovery.into_iter().chain(other.recovery).min();
        self.has_baseline_errors |= other.has_baseline_errors;
        self.has_accepted_failure |= other.has_accepted_failure;
        self.checks.extend(other.checks.iter().cloned());
    }
}

impl fmt::Display for Verified {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let short = |name: &String| one_line(name, NAME_CHARS_MAX);
        let writes = list_names(self.read_back.keys().map(short), NAMES_MAX);
        let mut parts = Vec::new();
        match self.read_back.values().sum() {
            0_u64 => {}
            1 => parts.push(format!("1 item created by {writes} was read back")),
            count => parts.push(format!("{count} items created by {writes} were read back")),
        }
        if !self.effects.is_empty() {
            let writes = list_names(self.effects.iter().map(short), NAMES_MAX);
            parts.push(format!("the effects of {writes} were checked"));
        }
        if self.recovery == Some(true) {
            let rest = if self.has_baseline_errors {
                ", apart from what also fails without them"
            } else {
                ""
            };
            parts.push(format!("the system recovered from the faults{rest}"));
        }
        if !self.checks.is_empty() {
            parts.push(format!("checks: {}", list_names(self.checks.iter().map(short), NAMES_MAX)));
        }
        if parts.is_empty() {
            parts.push("only that the system starts".to_owned());
        }
        let start =
            if self.has_accepted_failure { "apart from the accepted failures, " } else { "" };
        write!(f, "{start}{}", parts.join("; "))
    }
}

impl UncheckedRequest {
    /// The reason for a check that is skipped after a failure. It matters only if that failure is accepted.
    pub const AFTER_FAILURE: &str = "another check has failed before it";

    pub fn new(request: impl Into<String>, reason: impl Into<String>) -> Self {
        Self { request: request.into(), reason: reason.into() }
    }
}

impl fmt::Display for UncheckedRequest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} is not checked: {}", self.request, self.reason)
    }
}
