//! Properties: named checks that come from a scenario, an SDK assertion, a command's exit status or a
//! test report.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::name::Name;

/// The start of the name of each property of the kind [`PropertyKind::Test`].
pub const TEST_PREFIX: &str = "test ";

/// How a property is evaluated. The first five are the assertion types of the Antithesis SDKs.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "snake_case")]
pub enum PropertyKind {
    /// Holds at every evaluation, and is evaluated in some run.
    Always,
    /// Holds at every evaluation, if any.
    AlwaysOrUnreachable,
    /// Holds at least once in some run.
    Sometimes,
    /// Is evaluated in some run.
    Reachable,
    /// Is never evaluated.
    Unreachable,
    /// Holds after all faults are healed.
    Eventually,
    /// Holds after all faults are healed and all commands have exited.
    Finally,
    /// A command exits with the required status.
    Command,
    /// A test in a JUnit XML report passes. A skipped test is unmet.
    Test,
    /// A built-in property, such as `no-crash`.
    Default,
}

/// The details of a check that is a property.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Property {
    pub kind: PropertyKind,
    /// Where the property is declared: `app.py:31`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub location: Option<String>,
    /// The first violation or, if there is none, the first evaluation that held.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub example: Option<PropertyExample>,
}

/// One evaluation of a property.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct PropertyExample {
    /// Microseconds since the start of the run.
    pub at_us: u64,
    pub container: Name,
    /// The assertion's details, the matching log line, or the end of the command's output.
    #[serde(default, skip_serializing_if = "Value::is_null")]
    pub details: Value,
    /// The exit status of the container or command, if that status violates the property.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub exit_status: Option<i32>,
}

/// A property that this run did not satisfy or did not reach. It does not affect the run's verdict,
/// but a sweep in which no run satisfies it is inconclusive.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct UnmetProperty {
    pub name: String,
    pub kind: PropertyKind,
    /// Where the property is declared: `app.py:31`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub location: Option<String>,
    /// Why it is unmet: `never reached`.
    pub detail: String,
}

impl fmt::Display for PropertyKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Always => "always",
            Self::AlwaysOrUnreachable => "always or unreachable",
            Self::Sometimes => "sometimes",
            Self::Reachable => "reachable",
            Self::Unreachable => "unreachable",
            Self::Eventually => "eventually",
            Self::Finally => "finally",
            Self::Command => "command",
            Self::Test => "test",
            Self::Default => "default",
        })
    }
}
