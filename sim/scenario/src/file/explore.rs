//! A phase's `explore` key: the budget within which faults are generated from the seed.
//!
//! ```yaml
//! explore:
//!   faults: [kill, pause, {loss: 10%..50%}]         # default: every kind
//!   services: [backend*, postgres-slave*]           # targets or roles; default: every service
//!   max_concurrent: 2                               # default: 1
//!   duration: 1s..10s                               # of each fault; this is the default
//!   min_healthy: {backend*: 1, postgres-slave*: 1}  # containers kept free of faults
//!   cooldown: 5s                                    # until healthy again; this is the default
//! ```
//!
//! The phase tests safety: its expectations must hold under any faults that the budget allows. All
//! faults are healed when it ends, so later phases can test recovery. `squall_explore` generates
//! the faults. Without `--explore`, the phase runs without them.

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use squall_yaml::{Either, InvalidValue, OrderedMap, scalar, suggestion};

use super::Located;
use super::step::BusyLoops;
use super::values::{As, BoundedInteger, NonEmptyList, RawNames};
use crate::units::{Share, Time};

/// Limits on the faults that `--explore` generates in a phase.
#[derive(Clone, Debug, PartialEq, Deserialize, Serialize, JsonSchema)]
#[serde(default)]
#[schemars(rename = "Explore")]
pub struct ExploreBudget {
    /// Fault kinds to generate, optionally with a parameter range: `[kill, {loss: 10%..50%}]`.
    /// Default: every kind.
    #[serde(with = "As::<NonEmptyList<ExploreFault>>")]
    pub faults: Vec<ExploreFault>,
    /// Services or roles that faults may target. Names may contain `*`. Default: every service.
    #[serde(with = "As::<RawNames>")]
    pub services: Vec<Located<String>>,
    /// Maximum number of faults active at the same time. Default: 1.
    #[serde(with = "As::<BoundedInteger<1, 100>>")]
    pub max_concurrent: u32,
    /// Range for the duration of each fault. Default: `1s..10s`.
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
            faults: KINDS.to_vec(),
            services: Vec::new(),
            max_concurrent: 1,
            duration: (Duration::from_secs(1), Duration::from_secs(10)),
            min_healthy: OrderedMap::default(),
            cooldown: Duration::from_secs(5),
        }
    }
}

/// A fault kind, optionally with the range of its parameter.
#[derive(Clone, Copy, Debug, PartialEq, Deserialize, Serialize, JsonSchema)]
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
    /// Drops all packets between the target and one of its peers.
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
}

/// Every fault kind, with its default parameter range.
pub const KINDS: [ExploreFault; 14] = [
    ExploreFault::Kill,
    ExploreFault::Stop,
    ExploreFault::Pause,
    ExploreFault::PowerOff,
    ExploreFault::Isolate,
    ExploreFault::Partition,
    ExploreFault::OneWay,
    ExploreFault::Split,
    ExploreFault::Loss(0.05, 0.5),
    ExploreFault::Latency(Duration::from_millis(10), Duration::from_millis(500)),
    ExploreFault::Reset,
    ExploreFault::Stress(2, 20),
    ExploreFault::Disk(Duration::from_millis(5), Duration::from_millis(100)),
    ExploreFault::Clock(Duration::from_secs(1), Duration::from_secs(3600)),
];

impl ExploreFault {
    pub fn name(self) -> &'static str {
        match self {
            Self::Kill => "kill",
            Self::Stop => "stop",
            Self::Pause => "pause",
            Self::PowerOff => "power_off",
            Self::Isolate => "isolate",
            Self::Partition => "partition",
            Self::OneWay => "one_way",
            Self::Split => "split",
            Self::Loss(..) => "loss",
            Self::Latency(..) => "latency",
            Self::Reset => "reset",
            Self::Stress(..) => "stress",
            Self::Disk(..) => "disk",
            Self::Clock(..) => "clock",
        }
    }
}

/// A fault kind with its default parameter range.
struct Plain(ExploreFault);

scalar!(
    Plain,
    "a kind of fault",
    ["kill", "pause", "loss"],
    |text| {
        let kind = KINDS.into_iter().find(|kind| kind.name() == text);
        kind.map(Self).ok_or_else(|| {
            let message = format!("`{text}` is not a fault kind that `explore` can generate");
            InvalidValue::new(message, suggestion(text, &KINDS.map(ExploreFault::name)))
        })
    },
    |kind| kind.0.name()
);

/// A fault kind with an explicit parameter range.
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
        }
    }
}

impl From<ExploreFault> for Either<Plain, Ranged> {
    fn from(kind: ExploreFault) -> Self {
        Self::Right(match kind {
            kind if KINDS.contains(&kind) => return Self::Left(Plain(kind)),
            ExploreFault::Loss(low, high) => Ranged::Loss(Range(Share(low), Share(high))),
            ExploreFault::Latency(low, high) => Ranged::Latency((low, high).into()),
            ExploreFault::Stress(low, high) => {
                Ranged::Stress(Range(BusyLoops(low), BusyLoops(high)))
            }
            ExploreFault::Disk(low, high) => Ranged::Disk((low, high).into()),
            ExploreFault::Clock(low, high) => Ranged::Clock((low, high).into()),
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
