//! The result of a run. `squall run --format json` prints a [`Summary`], so its field names are a
//! public interface.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::ops::Range;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::accepted::AcceptedFailure;
use crate::anomaly::Anomaly;
use crate::experiment::Experiment;
use crate::operation::Dependency;
use crate::property::{Property, PropertyKind, UnmetProperty};
use crate::scope::Scope;
use crate::signature::Symptom;

/// Name of the check that fails if the system does not start. It can appear in `expected.failures`.
pub const THE_SYSTEM_STARTS: &str = "the-system-starts";

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Summary {
    pub scenario: String,
    #[serde(default, skip_serializing_if = "is_simulation")]
    pub platform: PlatformKind,
    /// The seed of all random choices in the run.
    pub seed: u64,
    /// The result of the run. Only `squall_check::verdict` sets it.
    pub verdict: Verdict,
    /// What the verdict covers.
    #[serde(default, skip_serializing_if = "Scope::is_empty")]
    pub scope: Scope,
    /// Duration of the run in virtual time.
    pub virtual_ms: u64,
    /// Real time that the run took.
    pub wall_ms: u64,
    /// Computations that took much real CPU time and no virtual time. Only this field and `wall_ms`
    /// differ between two runs of the same seed, so no result may depend on it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub computation_notes: Vec<String>,
    /// Number of events that the engine processed.
    pub events: u64,
    /// Hash of the event trace, in hexadecimal.
    pub trace_hash: String,
    pub phases: Vec<Phase>,
    /// The experiments that ran, in order.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub experiments: Vec<Experiment>,
    /// Results of the invariants, which cover the whole run.
    pub invariants: Vec<Invariant>,
    /// The failed checks that saved findings accept. The other fields omit their results.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub accepted: Vec<AcceptedFailure>,
    /// The failed checks that saved findings would accept if they were smaller. `reason` has one line with both
    /// sizes, and one with the remedy.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub exceeded: Vec<AcceptedFailure>,
    /// Properties that this run did not satisfy or did not reach. They do not affect its verdict.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unmet: Vec<UnmetProperty>,
    /// True if the run had faults and none of them affected anything.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub faults_had_no_effect: bool,
    /// Configuration settings that the run ignored. The real system may behave differently because
    /// of them.
    #[serde(default)]
    pub ignored: Vec<IgnoredSetting>,
    /// The exits with an error that did not fail the run: one entry per service, with its last output.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub exits: Vec<String>,
    /// Warnings about probably unintended behaviour, such as a fault that affected nothing or a
    /// port with no listener.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub notes: Vec<String>,
    /// Notes that the default text report omits, such as the number of preemptions.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub verbose_notes: Vec<String>,
    /// The startup time of each service for which one was assumed or measured.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub startups: BTreeMap<String, Startup>,
    /// Known differences from the real system that could decide the verdict. If there are any, the
    /// run is inconclusive, whatever its checks found.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unsupported: Vec<String>,
    /// Sources of nondeterminism that the run used. If there are any, the seed may not replay it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub nondeterminism: Vec<String>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[cfg_attr(feature = "clap", derive(clap::ValueEnum))]
#[serde(rename_all = "lowercase")]
pub enum PlatformKind {
    /// The deterministic simulator, in virtual time
    #[default]
    Simulation,
    /// Docker, with the images of the Compose file
    Docker,
    /// A Kubernetes cluster, with the images of the manifests
    #[cfg_attr(feature = "clap", value(alias = "k8s"))]
    Kubernetes,
}

fn is_simulation(platform: &PlatformKind) -> bool {
    *platform == PlatformKind::Simulation
}

impl fmt::Display for PlatformKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Simulation => "in the simulation",
            Self::Docker => "on Docker",
            Self::Kubernetes => "on Kubernetes",
        })
    }
}

/// The fastest start of a service in a run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Startup {
    /// The time that the simulation charged for loading the program. 0 on a real platform.
    pub assumed_ms: u64,
    /// The time from the start of the process to its first listening TCP socket, if it had one.
    pub listening_ms: Option<u64>,
}

/// A setting that is accepted and has no effect in the simulation, which can hide a failure.
/// Settings that are known to be harmless are not recorded.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct IgnoredSetting {
    /// Path of the file, as the user would open it.
    pub file: String,
    /// 1-based line number, or 0 for the whole file.
    pub line: u32,
    /// The key, optionally followed by `: ` and an explanation.
    pub what: String,
}

impl IgnoredSetting {
    pub fn key(&self) -> &str {
        self.what.split(": ").next().unwrap_or_default()
    }
}

/// The overall result of a run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Verdict {
    /// Every check passed.
    Passed,
    Failed,
    /// No check failed, but at least one has no answer. Also the result
    /// of a run that depended on [unsupported](Summary::unsupported) behaviour.
    #[default]
    Inconclusive,
}

impl Verdict {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Passed => "passed",
            Self::Failed => "failed",
            Self::Inconclusive => "inconclusive",
        }
    }
}

/// Request statistics and check results of one phase.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Phase {
    pub name: String,
    /// Start of the phase, in virtual milliseconds since the start of the run.
    pub from_ms: u64,
    pub to_ms: u64,
    pub requests: u64,
    /// Number of requests with a status of 200 to 399.
    pub ok: u64,
    pub failed: u64,
    /// Request counts by HTTP status or kind of failure.
    pub by_status: BTreeMap<String, u64>,
    /// Successful responses per backend.
    pub by_backend: BTreeMap<String, u64>,
    /// Successful responses per database.
    pub by_database: BTreeMap<String, u64>,
    /// A few distinct response body prefixes per status. Successful responses are omitted if the
    /// client extracts a backend name from them.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub answers: BTreeMap<String, Vec<String>>,
    /// Latency of the requests that got a response of any status, or `None` if none did.
    pub latency_ms: Option<Latency>,
    /// The longest time from sending a request to its response or failure.
    pub max_latency_ms: f64,
    /// The longest time that one client went without a successful response after sending a request,
    /// or `None` if no request was pending.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub longest_outage_ms: Option<f64>,
    /// Results of this phase's expectations.
    pub expectations: Vec<Expectation>,
    /// The faults that began in this phase and matched nothing, so the run did not test them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub ineffective_faults: Vec<IneffectiveFault>,
    /// Maps each client that sends no load in this phase to the earlier phase that turned its load
    /// off.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub off_since: BTreeMap<String, String>,
    /// How the requests that this phase counts differ from those sent during it.
    #[serde(default, skip_serializing_if = "MovedRequests::is_empty")]
    pub moved: MovedRequests,
}

/// Requests that count in the phase of a step that occurred while they were in flight, instead of
/// the phase in which they were sent. The values are indices into the record's `requests`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct MovedRequests {
    /// Sent in an earlier phase and counted in this one.
    pub from_earlier: BTreeSet<usize>,
    /// Sent in this phase and counted in a later one.
    pub to_later: BTreeSet<usize>,
}

impl MovedRequests {
    pub fn is_empty(&self) -> bool {
        self.from_earlier.is_empty() && self.to_later.is_empty()
    }

    /// Returns the indices of the requests that a phase counts, in send order, given those of the
    /// requests sent during it.
    pub fn counted(&self, sent: Range<usize>) -> Vec<usize> {
        let unmoved = sent
            .filter(|index| !self.to_later.contains(index) && !self.from_earlier.contains(index));
        self.from_earlier.iter().copied().chain(unmoved).collect()
    }
}

/// A fault that matched nothing, so the run did not test whether the system tolerates it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct IneffectiveFault {
    /// The host or the fault: `redis`, `partition: api and redis`.
    pub what: String,
    /// Why the fault had no effect, for example that no packets were sent on its links.
    pub why: String,
    /// The start of the fault, in microseconds since the start of the run.
    #[serde(default)]
    pub at_us: u64,
    /// The fault's id, as in [`TimedEvent::begins`](crate::TimedEvent::begins), for a link, disk,
    /// HTTP or DNS fault that matched no packet or operation, and for a reset that closed no
    /// connection.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub id: Option<u32>,
}

impl fmt::Display for IneffectiveFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.what, self.why)
    }
}

/// Latency percentiles in milliseconds, by the nearest-rank method.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Latency {
    pub p50: f64,
    pub p90: f64,
    pub p99: f64,
    pub max: f64,
}

/// The result of one expectation of a phase.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Expectation {
    /// The measured quantity: `success`, `share of backend1`.
    pub what: String,
    pub expected: String,
    pub actual: String,
    /// Whether the expectation was met, or `None` if inconclusive.
    pub passed: Option<bool>,
}

/// The result of an invariant or a property.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Invariant {
    pub name: String,
    /// Whether the invariant held, or `None` if inconclusive.
    pub passed: Option<bool>,
    /// The first violation, or a summary of what was checked.
    pub detail: String,
    /// The lines that show the violation of a [`WriteRule`](crate::WriteRule).
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub evidence: Vec<String>,
    /// The setting that allows this failure of a built-in check.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub help: Option<String>,
    /// Named counters from the invariant, used to compare runs.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub metrics: BTreeMap<String, i64>,
    /// See [`Verified::read_back`](crate::Verified::read_back). Only `set` has it, and only if it has passed.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub read_back: BTreeMap<String, u64>,
    /// The requests involved in the first violation, as indices into the record's `requests`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub blames: Vec<usize>,
    /// The dependency cycle of the first violation, if it is one.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub cycle: Vec<Dependency>,
    /// The confirmed violations of a history checker, most severe first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub anomalies: Vec<Anomaly>,
    /// Set if the check is a property.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub property: Option<Property>,
    /// Set if a property failed and can fail in different ways.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub symptom: Option<Symptom>,
}

impl Invariant {
    /// Returns the detail, followed by the program's error message if that adds to it.
    pub fn message(&self) -> String {
        let is_test = self.property.as_ref().is_some_and(|it| it.kind == PropertyKind::Test);
        match self.symptom.as_ref().filter(|it| !is_test && !self.detail.contains(&it.message)) {
            Some(symptom) => format!("{}: {}", self.detail, symptom.message),
            None => self.detail.clone(),
        }
    }

    /// Returns the anomalies, as in `3 acknowledged writes were lost`, or else the detail.
    pub fn statement(&self) -> String {
        match &self.anomalies[..] {
            [] => self.detail.clone(),
            all => Vec::from_iter(all.iter().map(Anomaly::to_string)).join(", and "),
        }
    }

    /// Returns true for a default property that passed, which does not show that anything was
    /// tested.
    pub fn is_passed_default(&self) -> bool {
        let kind = self.property.as_ref().map(|property| property.kind);
        self.passed == Some(true) && kind == Some(PropertyKind::Default)
    }
}

impl Summary {
    /// Records the ignored settings, and adds their keys to the scope.
    pub fn set_ignored(&mut self, ignored: Vec<IgnoredSetting>) {
        self.scope.unsimulated = ignored.iter().map(|one| one.key().to_owned()).collect();
        self.ignored = ignored;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn summary_json_has_documented_keys() {
        let summary = Summary { phases: vec![Phase::default()], ..Summary::default() };
        let json = serde_json::to_value(&summary).unwrap();
        let keys: Vec<&str> = json.as_object().unwrap().keys().map(String::as_str).collect();
        let documented = [
            "scenario",
            "seed",
            "verdict",
            "virtual_ms",
            "wall_ms",
            "events",
            "trace_hash",
            "phases",
            "invariants",
            "ignored",
        ];
        assert_eq!(keys, documented);
        for key in [
            "name",
            "requests",
            "ok",
            "failed",
            "by_status",
            "by_backend",
            "by_database",
            "latency_ms",
            "max_latency_ms",
            "expectations",
        ] {
            assert!(json["phases"][0].get(key).is_some(), "{key}");
        }
        assert_eq!(serde_json::from_value::<Summary>(json).unwrap(), summary);
    }
}
