//! The settings of a scenario that affect its verdict.

use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use squall_units::Time;

/// Everything that [`decide`](super::decide) needs from a scenario.
#[derive(Clone, Debug, PartialEq)]
pub struct Rules {
    /// `None` turns `services-recover` off.
    pub recovery: Option<Recovery>,
    /// Patterns of containers, each with its rule. The longest matching pattern applies.
    pub exits: Vec<(String, ExitRule)>,
    pub no_crash: bool,
    pub no_oom_kill: bool,
    pub clients: Vec<ClientRules>,
    /// The services that the negative control stops. If there are none, it does not run.
    pub negative_control: Vec<String>,
    /// True for a generated scenario that sends nothing to the system.
    pub lacks_workload: bool,
    /// Whether the summary lists the built-in checks that passed.
    pub lists_passes: bool,
}

impl Default for Rules {
    fn default() -> Self {
        Self {
            recovery: Some(Recovery::default()),
            exits: Vec::new(),
            no_crash: true,
            no_oom_kill: true,
            clients: Vec::new(),
            negative_control: Vec::new(),
            lacks_workload: false,
            lists_passes: false,
        }
    }
}

/// How soon and for how long the system must be quiet after healing.
#[derive(Clone, Copy, Debug, PartialEq, Deserialize, Serialize, JsonSchema)]
#[serde(default)]
pub struct Recovery {
    /// How long the system must be quiet: no container exits with an error, all are ready, and no
    /// request fails. Default: 30s.
    pub quiet: Time,
    /// The time after healing within which that period must begin. Default: 120s.
    pub within: Time,
}

impl Default for Recovery {
    fn default() -> Self {
        Self { quiet: Time(Duration::from_secs(30)), within: Time(Duration::from_secs(120)) }
    }
}

impl Recovery {
    /// The most that restart backoffs add to [`Self::within`]. It is the kubelet's longest backoff.
    pub const BACKOFF_MAX: Duration = Duration::from_secs(300);

    /// Checks that the durations are within their bounds.
    ///
    /// # Errors
    ///
    /// Returns a message that states the bounds.
    pub fn validate(&self) -> Result<(), &'static str> {
        if self.quiet.0 < Duration::from_secs(1) || self.duration_max() > Duration::from_hours(24) {
            return Err("`recovery.quiet` must be at least 1s, and with `within` at most 24h");
        }
        Ok(())
    }

    /// Returns the longest quiet period without restart backoffs. That of a baseline is this long.
    pub fn duration_max(&self) -> Duration {
        self.within.0.saturating_add(self.quiet.0)
    }
}

/// Whether a container is meant to exit.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum ExitRule {
    /// Every exit that no step causes fails the run, even with status 0 or a restart.
    Never,
    /// It may exit at any time and stay down. A crash signal or its memory limit still fails the run.
    Allowed,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ClientRules {
    pub name: String,
    /// Whether its load is on at the end of the last phase. It then continues in the quiet period.
    pub is_on_at_end: bool,
    /// The HTTP statuses that are not errors, in addition to 200 to 399.
    pub ignored_statuses: Vec<u16>,
}
