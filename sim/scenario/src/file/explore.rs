//! A phase's `explore` key: the budget within which faults are generated from the seed.
//!
//! ```yaml
//! explore:
//!   faults: [kill, pause, {loss: 10%..50%}]         # default: all but the opt-in kinds
//!   services: [backend*, postgres-slave*]           # targets or roles; default: every service
//!   target_sets: [one, minority]                    # default: every size
//!   max_concurrent: 2                               # default: 1
//!   duration: 1s..30s                               # of each fault; this is the default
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

use super::Located;
use super::step::BusyLoops;
use super::values::{As, BoundedInteger, CommandLine, NonEmptyList, RawNames};
use crate::units::{Share, Time};

/// Limits on the faults that `--explore` generates in a phase.
#[derive(Clone, Debug, PartialEq, Deserialize, Serialize, JsonSchema)]
#[serde(default)]
#[schemars(rename = "Explore")]
pub struct ExploreBudget {
    /// Fault kinds to generate, optionally with a parameter range: `[kill, {loss: 10%..50%}]`.
    /// Default: all kinds except `disk_error`, `disk_full`, `wipe`, `bit_flip`, `truncate`,
    /// `failpoint` and commands.
    #[serde(with = "As::<NonEmptyList<ExploreFault>>")]
    pub faults: Vec<ExploreFault>,
    /// Services or roles that faults may target. Service names may contain `*`. Default: all but
    /// jobs and test clients.
    #[serde(with = "As::<RawNames>")]
    pub services: Vec<Located<String>>,
    /// How many replicas one fault may target: `one`, `minority`, `majority` or `all`. Default: any
    /// number, but `wipe`, `bit_flip` and `truncate` damage only a minority in a run.
    #[serde(with = "As::<NonEmptyList<TargetSet>>")]
    pub target_sets: Vec<TargetSet>,
    /// Maximum number of faults active at the same time. A fault on several replicas counts as one.
    /// Default: 1.
    #[serde(with = "As::<BoundedInteger<1, 100>>")]
    pub max_concurrent: u32,
    /// Range for the duration of each fault. Default: `1s..30s`.
    #[serde(with = "As::<Range<Time>>")]
    pub duration: (Duration, Duration),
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
            faults: KINDS
                .into_iter()
                .map(|(_, kind)| kind)
                .filter(|kind| !kind.is_opt_in())
                .collect(),
            services: Vec::new(),
            target_sets: Vec::new(),
            max_concurrent: 1,
            duration: (Duration::from_secs(1), Duration::from_secs(30)),
            min_healthy: OrderedMap::default(),
            cooldown: Duration::from_secs(5),
        }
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
#[serde(from = "Either<Plain, Ranged>", into = "Either<Plain, Ranged>")]
pub enum ExploreFault {
    /// Sends SIGKILL, then restarts the container.
    Kill,
    /// Sends SIGTERM, then restarts the container.
    Stop,
    /// Freezes the target's process.
    Pause,
    /// Cuts power to the target's host.
    PowerOff,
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
    /// Crashes the target at a syscall or log line that the run without faults had.
    Failpoint,
    Command(CommandFault),
}

/// Every built-in fault kind, with its name and its default parameter range.
pub const KINDS: [(&str, ExploreFault); 23] = [
    ("kill", ExploreFault::Kill),
    ("stop", ExploreFault::Stop),
    ("pause", ExploreFault::Pause),
    ("power_off", ExploreFault::PowerOff),
    ("isolate", ExploreFault::Isolate),
    ("partition", ExploreFault::Partition),
    ("one_way", ExploreFault::OneWay),
    ("split", ExploreFault::Split),
    ("loss", ExploreFault::Loss(0.05, 0.5)),
    ("latency", ExploreFault::Latency(Duration::from_millis(10), Duration::from_millis(500))),
    ("reset", ExploreFault::Reset),
    ("stress", ExploreFault::Stress(2, 20)),
    ("disk", ExploreFault::Disk(Duration::from_millis(5), Duration::from_millis(100))),
    ("clock", ExploreFault::Clock(Duration::from_secs(1), Duration::from_secs(3600))),
    ("rolling_restart", ExploreFault::RollingRestart),
    ("crash_loop", ExploreFault::CrashLoop),
    ("disk_stall", ExploreFault::DiskStall),
    ("disk_error", ExploreFault::DiskError),
    ("disk_full", ExploreFault::DiskFull),
    ("wipe", ExploreFault::Wipe),
    ("bit_flip", ExploreFault::BitFlip),
    ("truncate", ExploreFault::Truncate),
    ("failpoint", ExploreFault::Failpoint),
];

impl ExploreFault {
    /// Returns true if the kind is generated only if `faults` lists it. Most systems do not promise
    /// to survive a failing disk.
    pub fn is_opt_in(&self) -> bool {
        self.damages_files()
            || matches!(self, Self::DiskError | Self::DiskFull | Self::Failpoint | Self::Command(_))
    }

    /// Returns true if the fault destroys data that had been synced.
    pub fn damages_files(&self) -> bool {
        matches!(self, Self::Wipe | Self::BitFlip | Self::Truncate)
    }

    pub fn name(&self) -> &str {
        if let Self::Command(command) = self {
            return &command.name;
        }
        let own = KINDS.into_iter().find(|(_, kind)| discriminant(kind) == discriminant(self));
        own.map_or("", |(name, _)| name)
    }
}

/// A fault kind with its default parameter range.
struct Plain(ExploreFault);

scalar!(
    Plain,
    "a kind of fault",
    ["kill", "pause", "loss"],
    |text| {
        let kind = KINDS.into_iter().find(|(name, _)| *name == text);
        kind.map(|(_, kind)| Self(kind)).ok_or_else(|| {
            let message = format!("`{text}` is not a fault kind that `explore` can generate");
            InvalidValue::new(message, suggestion(text, &KINDS.map(|(name, _)| name)))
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
#[derive(Clone, Copy)]
struct Range<T>(T, T);

scalar!(Range<Share>, "a range of percentages", ["5%..50%"]);
scalar!(Range<Time>, "a range of durations", ["1s..10s"]);
scalar!(Range<BusyLoops>, "a range of loop counts", ["2..20"]);

impl<T: FromStr<Err = InvalidValue> + PartialOrd> FromStr for Range<T> {
    type Err = InvalidValue;

    fn from_str(text: &str) -> Result<Self, InvalidValue> {
        let (low, high) = text.split_once("..").unwrap_or((text, text));
        let (low, high) = (low.parse()?, high.parse()?);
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

impl From<Either<Plain, Ranged>> for ExploreFault {
    fn from(form: Either<Plain, Ranged>) -> Self {
        match form {
            Either::Left(Plain(kind)) => kind,
            Either::Right(Ranged::Loss(Range(low, high))) => Self::Loss(low.0, high.0),
            Either::Right(Ranged::Latency(Range(low, high))) => Self::Latency(low.0, high.0),
            Either::Right(Ranged::Stress(Range(low, high))) => Self::Stress(low.0, high.0),
            Either::Right(Ranged::Disk(Range(low, high))) => Self::Disk(low.0, high.0),
            Either::Right(Ranged::Clock(Range(low, high))) => Self::Clock(low.0, high.0),
            Either::Right(Ranged::Command(command)) => Self::Command(command),
        }
    }
}

impl From<ExploreFault> for Either<Plain, Ranged> {
    fn from(kind: ExploreFault) -> Self {
        Self::Right(match kind {
            kind if KINDS.iter().any(|(_, default)| *default == kind) => {
                return Self::Left(Plain(kind));
            }
            ExploreFault::Loss(low, high) => Ranged::Loss(Range(Share(low), Share(high))),
            ExploreFault::Latency(low, high) => Ranged::Latency((low, high).into()),
            ExploreFault::Stress(low, high) => {
                Ranged::Stress(Range(BusyLoops(low), BusyLoops(high)))
            }
            ExploreFault::Disk(low, high) => Ranged::Disk((low, high).into()),
            ExploreFault::Clock(low, high) => Ranged::Clock((low, high).into()),
            ExploreFault::Command(command) => Ranged::Command(command),
            kind => return Self::Left(Plain(kind)),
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
