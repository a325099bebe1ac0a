//! DNS faults on one host: lookups that fail or return wrong addresses.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::RuleHit;

/// A DNS fault and the lookups that it affects.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct DnsRule {
    /// Patterns for the affected names: a trailing `*` matches any suffix, and `?` matches one
    /// character. Empty for all names.
    pub patterns: Vec<String>,
    pub effect: DnsEffect,
    #[serde(skip)]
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
    /// The name server returns the address of a host that accepts connections on common ports, and
    /// never responds or closes them. Simulation only.
    Unresponsive,
}

impl fmt::Display for DnsRule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self.effect {
            DnsEffect::Error => "fails",
            DnsEffect::Random => "returns random addresses",
            DnsEffect::Unresponsive => "returns a host that never responds",
        })?;
        if !self.patterns.is_empty() {
            write!(f, " for {}", self.patterns.join(", "))?;
        }
        Ok(())
    }
}
