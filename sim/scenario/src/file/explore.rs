//! The `explore` key: the budget within which faults are generated from the seed.
//!
//! ```yaml
//! explore:
//!   model: [crash, network]                         # default: also power_loss and clock_skew
//!   faults: [disk_full, {loss: 10%..50%}]           # added to `model`; alone, the only kinds
//!   except: [split]
//!   services: [backend*, postgres-slave*]           # targets or roles; default: every service
//!   target_sets: [one, minority]                    # default: every size
//!   max_concurrent: 2                               # default: selected by the seed
//!   duration: 1s..30s                               # default: selected by the seed
//!   min_healthy: {backend*: 1, postgres-slave*: 1}  # containers kept free of faults
//!   cooldown: 5s                                    # until healthy again; this is the default
//! ```
//!
//! The phase tests safety: its expectations must hold under any faults that the budget allows. All
//! faults are healed when it ends, so later phases can test recovery. `squall_explore` generates
//! the faults. Without `--explore`, the phase runs without them.

use std::fmt;
use std::mem::discriminant;
use std::str::FromStr;
use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use squall_yaml::{Either, InvalidValue, OrderedMap, scalar, suggestion};

use super::step::BusyLoops;
use super::values::{As, BoundedInteger, CommandLine, NonEmptyList, RawNames};
use super::{Located, Scenario, SystemManifests};
use crate::units::{Share, Time};

/// Limits on the faults that `--explore` generates in a phase.
#[derive(Clone, Debug, PartialEq, Deserialize, Serialize, JsonSchema)]
#[serde(default)]
#[schemars(rename = "Explore")]
pub struct ExploreBudget {
    /// The classes of faults that the system must tolerate: `crash`, `network`, `power_loss`,
    /// `clock_skew`, `disk_errors` or `corruption`. Every model also has the faults that only delay,
    /// and failpoints. Default: the first four, unless `faults` is set.
    #[serde(with = "As::<NonEmptyList<ModelClass>>")]
    pub model: Vec<ModelClass>,
    /// Fault kinds to add to `model`, optionally with a parameter range: `[kill, {loss: 10%..50%}]`.
    /// Without `model`, only these kinds are generated. Default: none.
    #[serde(with = "As::<NonEmptyList<ExploreFault>>")]
    pub faults: Vec<ExploreFault>,
    /// Fault kinds that are not generated, such as `[split, failpoint]`. Default: none.
    #[serde(with = "As::<NonEmptyList<FaultKind>>")]
    pub except: Vec<FaultKind>,
    /// Services, replicas or roles that faults may target. Service names may contain `*`. Default: all but
    /// jobs and test clients.
    #[serde(with = "As::<RawNames>")]
    pub services: Vec<Located<String>>,
    /// How many replicas one fault may target: `one`, `minority`, `majority` or `all`. Default: any
    /// number, but `wipe`, `bit_flip` and `truncate` damage only a minority in a run.
    #[serde(with = "As::<NonEmptyList<TargetSet>>")]
    pub target_sets: Vec<TargetSet>,
    /// Maximum number of faults active at the same time. A fault on several replicas counts as one.
    /// Default: each seed selects 1, 2 or 3, and may add background faults; 1 with `expect`,
    /// `min_healthy` or `target_sets`, or with an invariant on requests and no `model`.
    pub max_concurrent: Option<BoundedInteger<1, 100>>,
    /// Range for the duration of each fault. Default: each seed selects a part of `100ms..30s`, a
    /// background fault is longer, and those on a leader depend on its failover time; with `expect` or `min_healthy`, of `1s..30s`.
    pub duration: Option<Range<Time>>,
    /// Minimum number of containers per service pattern that are healthy (free of faults) at all
    /// times: `{backend*: 1}`. Default: no minimum.
    pub min_healthy: OrderedMap<Located<String>, u32>,
    /// Time after a fault ends before a container counts as healthy for `min_healthy`. This allows
    /// the container to recover and its peers to detect the recovery. Default: 5s.
    #[serde(with = "As::<Time>")]
    pub cooldown: Duration,
}

impl Default for ExploreBudget {
    fn default() -> Self {
        Self {
            model: Vec::new(),
            faults: Vec::new(),
            except: Vec::new(),
            services: Vec::new(),
            target_sets: Vec::new(),
            max_concurrent: None,
            duration: None,
            min_healthy: OrderedMap::default(),
            cooldown: Duration::from_secs(5),
        }
    }
}

impl ExploreBudget {
    /// Returns the kinds that may be generated: those of the model and `faults`, without `except`.
    pub fn kinds(&self) -> Vec<ExploreFault> {
        let model = match (&self.model[..], &self.faults[..]) {
            ([], []) => &DEFAULT_MODEL[..],
            (model, _) => model,
        };
        let is_in_model = |class: &ModelClass| {
            model.contains(class)
                || (!model.is_empty() && matches!(class, ModelClass::Delay | ModelClass::Trigger))
        };
        // A listed kind replaces that of the model, because it may have another parameter range.
        let is_listed = |kind: &ExploreFault| self.faults.iter().any(|it| it.is_same_kind(kind));
        let of_model =
            KINDS.into_iter().filter(|(_, class, kind)| is_in_model(class) && !is_listed(kind));
        let all = of_model.map(|(.., kind)| kind).chain(self.faults.iter().cloned());
        all.filter(|kind| !self.except.iter().any(|it| it.0.is_same_kind(kind))).collect()
    }
}

impl Scenario {
    /// Removes the faults of Kubernetes nodes from each budget whose `faults` does not list them. On a real cluster,
    /// they close a node to unrelated pods, or stop those on it. Returns true if a budget could have generated one.
    pub fn exclude_implicit_node_faults(&mut self) -> bool {
        if !matches!(self.system.manifests, SystemManifests::Kubernetes(_)) {
            return false;
        }

        let mut has_changed = false;
        for budget in self.phases.iter_mut().filter_map(|phase| phase.explore.as_mut()) {
            for kind in [ExploreFault::Drain, ExploreFault::PowerOff] {
                if budget.kinds().contains(&kind) && !budget.faults.contains(&kind) {
                    budget.except.push(FaultKind(kind));
                    has_changed = true;
                }
            }
        }
        has_changed
    }
}

/// A class of faults that a system may have to tolerate.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize, Serialize, JsonSchema,
)]
#[serde(rename_all = "snake_case")]
pub enum ModelClass {
    /// Processes are killed or stopped, and restart with their files.
    Crash,
    /// Packets are lost or delayed, and connections are reset.
    Network,
    /// Hosts lose power, and with it the data that was not synced.
    PowerLoss,
    /// Wall clocks are set forward or back.
    ClockSkew,
    /// Disk operations return errors.
    DiskErrors,
    /// Data that was synced is changed or lost.
    Corruption,
    /// Part of every model, because a safety property must not depend on speed.
    #[serde(skip)]
    Delay,
    /// Part of every model, because it only selects the time of a fault of another class.
    #[serde(skip)]
    Trigger,
    /// Part of no model.
    #[serde(skip)]
    UserDefined,
}

/// Most systems do not tolerate disk failures.
const DEFAULT_MODEL: [ModelClass; 4] =
    [ModelClass::Crash, ModelClass::Network, ModelClass::PowerLoss, ModelClass::ClockSkew];

impl ModelClass {
    /// Returns the name in `model`, or `None` if the class cannot be listed there.
    pub fn name(self) -> Option<String> {
        serde_json::to_value(self).ok()?.as_str().map(str::to_owned)
    }
}

/// The number of replicas that a fault targets.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum TargetSet {
    /// One replica.
    One,
    /// The largest minority. Fewer than three replicas have none.
    Minority,
    /// The smallest majority.
    Majority,
    /// All replicas.
    All,
}

impl TargetSet {
    /// Returns the size of this set among `replicas` containers.
    pub fn size(self, replicas: usize) -> usize {
        match self {
            Self::One => 1,
            Self::Minority => replicas.saturating_sub(1) / 2,
            Self::Majority => replicas / 2 + 1,
            Self::All => replicas,
        }
    }
}

/// A user-defined fault. Its commands run in `sh`, with the target's name in `SQUALL_TARGET`.
#[derive(Clone, Debug, PartialEq, Deserialize, Serialize, JsonSchema)]
pub struct CommandFault {
    /// Name of the fault in logs and reports.
    pub name: String,
    /// The command that injects the fault.
    #[serde(with = "As::<CommandLine>")]
    pub run: Vec<String>,
    /// The command that heals the fault. Default: none.
    #[serde(default, skip_serializing_if = "Vec::is_empty", with = "As::<CommandLine>")]
    pub undo: Vec<String>,
    /// The service, container or role in which the commands run. Default: the target.
    pub r#in: Option<Located<String>>,
}

/// A fault kind, optionally with the range of its parameter.
#[derive(Clone, Debug, PartialEq, Deserialize, Serialize, JsonSchema)]
#[serde(from = "Either<FaultKind, Ranged>", into = "Either<FaultKind, Ranged>")]
pub enum ExploreFault {
    /// Sends SIGKILL, then restarts the container.
    Kill,
    /// Sends SIGTERM, then restarts the container.
    Stop,
    /// Freezes the target's process.
    Pause,
    /// Cuts power to the target's host, which on Kubernetes is its node.
    PowerOff,
    /// Evicts all pods from the target's Kubernetes node.
    Drain,
    /// Drops all packets to and from the target.
    Isolate,
    /// Partitions replicas from each other, or from a peer service. Clients reach both sides.
    Partition,
    /// Drops packets in one direction only.
    OneWay,
    /// Splits the network in two. Each host is on one side, together with its clients.
    Split,
    /// Drops a fraction of the packets sent to the target.
    Loss(f64, f64),
    /// Delays packets sent to the target.
    Latency(Duration, Duration),
    /// Resets the target's connections once.
    Reset,
    /// Runs N busy loops on the target's cores.
    Stress(u32, u32),
    /// Adds latency to each of the target's disk operations.
    Disk(Duration, Duration),
    /// Shifts the target's wall clock forward or back.
    Clock(Duration, Duration),
    /// Stops and starts each replica in turn.
    RollingRestart,
    /// Kills the target again each time shortly after it has restarted.
    CrashLoop,
    /// Blocks the target's disk operations for the duration of the fault.
    DiskStall,
    /// Fails disk operations with EIO.
    DiskError,
    /// Fails writes with ENOSPC.
    DiskFull,
    /// Kills the target and deletes its data before it restarts.
    Wipe,
    /// Kills the target and flips bits in its files before it restarts.
    BitFlip,
    /// Kills the target and truncates one of its files before it restarts.
    Truncate,
    /// Triggers a stall or another kind at a syscall or log line that the run without faults had.
    Failpoint,
    Command(CommandFault),
}

/// Every built-in fault kind, with its name, its class and its default parameter range.
pub const KINDS: [(&str, ModelClass, ExploreFault); 24] = {
    use ExploreFault as Kind;
    use ModelClass::{
        ClockSkew, Corruption, Crash, Delay, DiskErrors, Network, PowerLoss, Trigger,
    };
    const fn ms(count: u64) -> Duration {
        Duration::from_millis(count)
    }
    [
        ("kill", Crash, Kind::Kill),
        ("stop", Crash, Kind::Stop),
        ("rolling_restart", Crash, Kind::RollingRestart),
        ("crash_loop", Crash, Kind::CrashLoop),
        ("drain", Crash, Kind::Drain),
        ("partition", Network, Kind::Partition),
        ("isolate", Network, Kind::Isolate),
        ("one_way", Network, Kind::OneWay),
        ("split", Network, Kind::Split),
        ("loss", Network, Kind::Loss(0.05, 0.5)),
        ("latency", Network, Kind::Latency(ms(10), ms(500))),
        ("reset", Network, Kind::Reset),
        ("power_off", PowerLoss, Kind::PowerOff),
        ("clock", ClockSkew, Kind::Clock(ms(1_000), ms(3_600_000))),
        ("disk_error", DiskErrors, Kind::DiskError),
        ("disk_full", DiskErrors, Kind::DiskFull),
        ("wipe", Corruption, Kind::Wipe),
        ("bit_flip", Corruption, Kind::BitFlip),
        ("truncate", Corruption, Kind::Truncate),
        ("pause", Delay, Kind::Pause),
        ("stress", Delay, Kind::Stress(2, 20)),
        ("disk", Delay, Kind::Disk(ms(5), ms(100))),
        ("disk_stall", Delay, Kind::DiskStall),
        ("failpoint", Trigger, Kind::Failpoint),
    ]
};

impl ExploreFault {
    pub fn class(&self) -> ModelClass {
        self.row().map_or(ModelClass::UserDefined, |(_, class, _)| class)
    }

    /// Returns true if the fault destroys data that had been synced.
    pub fn damages_files(&self) -> bool {
        self.class() == ModelClass::Corruption
    }

    pub fn name(&self) -> &str {
        if let Self::Command(command) = self {
            return &command.name;
        }
        self.row().map_or("", |(name, ..)| name)
    }

    fn row(&self) -> Option<(&'static str, ModelClass, Self)> {
        KINDS.into_iter().find(|(.., kind)| kind.is_same_kind(self))
    }

    fn is_same_kind(&self, other: &Self) -> bool {
        discriminant(self) == discriminant(other)
    }
}

/// A built-in fault kind with its default parameter range.
#[derive(Clone, Debug, PartialEq)]
pub struct FaultKind(pub ExploreFault);

scalar!(
    FaultKind,
    "a kind of fault",
    ["kill", "pause", "loss"],
    |text| {
        let kind = KINDS.into_iter().find(|(name, ..)| *name == text);
        kind.map(|(.., kind)| Self(kind)).ok_or_else(|| {
            let message = format!("`{text}` is not a fault kind that `explore` can generate");
            InvalidValue::new(message, suggestion(text, &KINDS.map(|(name, ..)| name)))
        })
    },
    |kind| kind.0.name()
);

/// A fault kind with explicit parameters.
#[derive(Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
enum Ranged {
    /// Range for the packet loss rate. Default: `5%..50%`.
    Loss(Range<Share>),
    /// Range for the packet delay. Default: `10ms..500ms`.
    Latency(Range<Time>),
    /// Range for the number of busy loops. Default: `2..20`.
    Stress(Range<BusyLoops>),
    /// Range for the latency added to each disk operation. Default: `5ms..100ms`.
    Disk(Range<Time>),
    /// Range for the wall clock offset, in either direction. Default: `1s..1h`.
    Clock(Range<Time>),
    /// A user-defined fault, such as a membership change.
    Command(CommandFault),
}

/// An inclusive range `LOW..HIGH`, or a single value.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Range<T>(pub T, pub T);

scalar!(Range<Share>, "a range of percentages", ["5%..50%"]);
scalar!(Range<Time>, "a range of durations", ["1s..10s"]);
scalar!(Range<BusyLoops>, "a range of loop counts", ["2..20"]);

impl<T: FromStr<Err = InvalidValue> + PartialOrd> FromStr for Range<T> {
    type Err = InvalidValue;

    fn from_str(text: &str) -> Result<Self, InvalidValue> {
        let (low, high) = text.split_once("..").unwrap_or((text, text));
        let low = low.parse()?;
        let high = high.parse()?;
        if low > high {
            let message = format!("invalid range `{text}`: the range is empty");
            return Err(InvalidValue::new(message, "write the smaller one first"));
        }
        Ok(Self(low, high))
    }
}

impl<T: fmt::Display + PartialEq> fmt::Display for Range<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.0 == self.1 { self.0.fmt(f) } else { write!(f, "{}..{}", self.0, self.1) }
    }
}

impl From<Either<FaultKind, Ranged>> for ExploreFault {
    fn from(form: Either<FaultKind, Ranged>) -> Self {
        match form {
            Either::Left(FaultKind(kind)) => kind,
            Either::Right(Ranged::Loss(Range(low, high))) => Self::Loss(low.0, high.0),
            Either::Right(Ranged::Latency(Range(low, high))) => Self::Latency(low.0, high.0),
            Either::Right(Ranged::Stress(Range(low, high))) => Self::Stress(low.0, high.0),
            Either::Right(Ranged::Disk(Range(low, high))) => Self::Disk(low.0, high.0),
            Either::Right(Ranged::Clock(Range(low, high))) => Self::Clock(low.0, high.0),
            Either::Right(Ranged::Command(command)) => Self::Command(command),
        }
    }
}

impl From<ExploreFault> for Either<FaultKind, Ranged> {
    fn from(kind: ExploreFault) -> Self {
        Self::Right(match kind {
            kind if KINDS.iter().any(|(.., default)| *default == kind) => {
                return Self::Left(FaultKind(kind));
            }
            ExploreFault::Loss(low, high) => Ranged::Loss(Range(Share(low), Share(high))),
            ExploreFault::Latency(low, high) => Ranged::Latency((low, high).into()),
            ExploreFault::Stress(low, high) => {
                Ranged::Stress(Range(BusyLoops(low), BusyLoops(high)))
            }
            ExploreFault::Disk(low, high) => Ranged::Disk((low, high).into()),
            ExploreFault::Clock(low, high) => Ranged::Clock((low, high).into()),
            ExploreFault::Command(command) => Ranged::Command(command),
            kind => return Self::Left(FaultKind(kind)),
        })
    }
}

impl From<Range<Time>> for (Duration, Duration) {
    fn from(Range(low, high): Range<Time>) -> Self {
        (low.0, high.0)
    }
}

impl From<(Duration, Duration)> for Range<Time> {
    fn from((low, high): (Duration, Duration)) -> Self {
        Self(Time(low), Time(high))
    }
}
