//! The settings of a scenario that affect its verdict.

use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use squall_record::{HttpResult, RequestRecord};
use squall_units::Time;

/// Everything that [`decide`](super::decide) needs from a scenario.
#[derive(Clone, Debug, PartialEq)]
pub struct Rules {
    /// `None` turns `services-recover` off.
    pub recovery: Option<Recovery>,
    /// Patterns of containers, each with its rule. The longest matching pattern applies.
    pub exits: Vec<(String, ExitRule)>,
    /// The services that are declared to run to completion.
    pub jobs: Vec<String>,
    pub no_crash: bool,
    pub no_oom_kill: bool,
    pub requests_keep_working: bool,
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
            jobs: Vec::new(),
            no_crash: true,
            no_oom_kill: true,
            requests_keep_working: false,
            clients: Vec::new(),
            negative_control: Vec::new(),
            lacks_workload: false,
            lists_passes: false,
        }
    }
}

impl Rules {
    /// Returns true if a request has no response, or a status that is neither 200 to 399 nor ignored. With
    /// `requests_keep_working`, only that check counts rejections, so that each is one finding.
    pub(crate) fn is_error(&self, request: &RequestRecord) -> bool {
        let is_ignored = |status| {
            let mut clients = self.clients.iter();
            (self.requests_keep_working && (400..500).contains(&status))
                || clients.any(|it| {
                    it.name == request.client.as_str() && it.ignored_statuses.contains(&status)
                })
        };
        !request.is_ok() && !matches!(request.outcome, HttpResult::Status(it) if is_ignored(it))
    }

    /// Limits the quiet seconds to [`Recovery::SHORT_QUIET`].
    #[must_use]
    pub fn with_short_quiet(self) -> Self {
        self.with_quiet_max(Recovery::SHORT_QUIET)
    }

    /// Limits the quiet seconds to `time`.
    #[must_use]
    pub fn with_quiet_max(self, time: Duration) -> Self {
        let shorten = |it: Recovery| Recovery { quiet: Some(Time(it.quiet().min(time))), ..it };
        Self { recovery: self.recovery.map(shorten), ..self }
    }
}

/// How soon and for how long the system must be quiet after healing.
#[derive(Clone, Copy, Debug, PartialEq, Deserialize, Serialize, JsonSchema)]
#[serde(default)]
pub struct Recovery {
    /// How long the system must be quiet: no container exits with an error, all are ready, and no
    /// request fails. Default: the longest detection time of a health check or probe, from 30s to 5m.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub quiet: Option<Time>,
    /// The time after healing within which that period must begin. Default: 120s.
    pub within: Time,
}

impl Default for Recovery {
    fn default() -> Self {
        Self { quiet: None, within: Time(Duration::from_secs(120)) }
    }
}

impl Recovery {
    /// The most that restart backoffs add to [`Self::within`]. It is the kubelet's longest backoff.
    pub const BACKOFF_MAX: Duration = Duration::from_secs(300);

    /// The quiet seconds under full load. They are also enough between experiments.
    pub const SHORT_QUIET: Duration = Duration::from_secs(3);

    /// The bounds of the default of [`Self::quiet`]. Health checks for `depends_on` often have a high
    /// `retries`.
    pub const QUIET_MIN: Duration = Duration::from_secs(30);
    const QUIET_MAX: Duration = Duration::from_secs(300);

    /// Returns how long the system must be quiet.
    pub fn quiet(&self) -> Duration {
        self.quiet.map_or(Self::QUIET_MIN, |time| time.0)
    }

    /// Sets the default of `quiet` for a system whose health checks need `time` to report a failure.
    #[must_use]
    pub fn with_detection_time(self, time: Duration) -> Self {
        let default = Time(time.clamp(Self::QUIET_MIN, Self::QUIET_MAX));
        Self { quiet: self.quiet.or(Some(default)), ..self }
    }

    /// Checks that the durations are within their bounds.
    ///
    /// # Errors
    ///
    /// Returns a message that states the bounds.
    pub fn validate(&self) -> Result<(), &'static str> {
        let total = self.within.0.saturating_add(self.quiet());
        if self.quiet() < Duration::from_secs(1) || total > Duration::from_hours(24) {
            return Err("`recovery.quiet` must be at least 1s, and with `within` at most 24h");
        }
        Ok(())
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
    /// The origin of its requests.
    pub entry_point: String,
    /// Whether it checks the effects of writes, and so provokes errors.
    pub checks_effects: bool,
    /// Whether its load was on in a phase that is not an experiment. It then runs in the quiet period.
    pub has_load: bool,
    /// The HTTP statuses that are not errors, in addition to 200 to 399.
    pub ignored_statuses: Vec<u16>,
}
