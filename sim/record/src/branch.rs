//! The name of a run that is reseeded at a virtual time.

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Selects a run that is identical to that of its seed until `at_ms`. All later random choices,
/// including the generated faults, come from the branch's `seed`. Written as `7.125s:3`.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
pub struct Branch {
    /// Milliseconds since the start of the run.
    pub at_ms: u32,
    pub seed: u64,
}

impl Branch {
    /// Returns the time since the start of the run.
    pub fn at(self) -> Duration {
        Duration::from_millis(self.at_ms.into())
    }
}

impl fmt::Display for Branch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{:03}s:{}", self.at_ms / 1_000, self.at_ms % 1_000, self.seed)
    }
}

impl FromStr for Branch {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let branch = text.split_once("s:").and_then(|(seconds, seed)| {
            let at_ms = (seconds.parse::<f64>().ok()? * 1e3).round();
            let seed = seed.parse().ok()?;
            (0.0..=f64::from(u32::MAX))
                .contains(&at_ms)
                .then_some(Self { at_ms: at_ms as u32, seed })
        });
        branch.ok_or("expected a virtual time in seconds and a seed, such as 7.125s:3")
    }
}
