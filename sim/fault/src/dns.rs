//! DNS faults on one host: lookups that fail or return random addresses.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::RuleHit;

/// A DNS fault and the lookups that it affects.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DnsRule {
    /// Patterns for the affected names: a trailing `*` matches any suffix, and `?` matches one
    /// character. Empty for all names.
    pub patterns: Vec<String>,
    pub effect: DnsEffect,
    pub hit: RuleHit,
}

/// The response to an affected DNS lookup.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
#[schemars(rename = "DnsResponse")]
pub enum DnsEffect {
    /// The name server reports a failure.
    Error,
    /// The name server returns a random address.
    Random,
}
