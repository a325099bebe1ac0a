//! The distinct calls of a run, the faults with which each is tested, and the results.
//!
//! A call is a request to another service, or a syscall that syncs, renames or removes a file.

use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use squall_fault::disk::UnsyncedDiscard::{self, All, Data, Random};
use squall_fault::failpoint::SyscallClass;
use squall_fault::failpoint::SyscallEdge::{self, After, Before};

use crate::sweep::{SweepOutcome, SweepVerdict};

/// The syscalls that count as calls.
pub const STORAGE_SYSCALLS: [SyscallClass; 3] =
    [SyscallClass::Sync, SyscallClass::Rename, SyscallClass::Remove];

/// The calls that a sweep tests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "clap", derive(clap::ValueEnum))]
pub enum CallScope {
    /// Both kinds
    All,
    /// Calls between services
    Network,
    /// Syncs, renames and removals of files
    Storage,
}

/// The distinct calls of a run without faults.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct CallInventory {
    /// The calls between services, and then the syscalls. Both are ordered by service and time.
    pub rows: Vec<CallRow>,
    /// Describes the calls that `rows` omits or merges.
    pub notes: Vec<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct CallRow {
    #[serde(flatten)]
    pub call: DistinctCall,
    /// The applicable faults, each with the verdict of its run once that has ended.
    pub verdicts: BTreeMap<CallFaultKind, Option<SweepVerdict>>,
}

/// Selects one call of a service.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
pub struct DistinctCall {
    pub caller: String,
    #[serde(flatten)]
    pub target: CallTarget,
    /// The index of the phase in which the call occurs.
    pub phase: usize,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(untagged)]
pub enum CallTarget {
    /// The first matching call to another service. Written as `payments POST /refund`.
    Network {
        callee: String,
        /// The value of a failpoint's `call` key.
        #[serde(rename = "call")]
        pattern: String,
    },
    /// One matching syscall. Written as `rename /data/*.log #3`, or with `#5/3` if the counts differ.
    Storage {
        syscall: SyscallClass,
        /// The value of a failpoint's `path` key.
        path: String,
        /// The `nth` of a failpoint before the syscall, which also counts those that fail.
        nth_before: u32,
        nth_after: u32,
        /// The preceding syscall, if there are rows for several. Written as `#3 after sync log`. It
        /// does not affect a run, but an edit can give the same `nth` to another row.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        after: Option<String>,
    },
}

/// One fault at one call. Written as `response-lost shop payments POST /refund` or
/// `kill-after db sync /data/log #7`, with a prefix such as `2:` for a phase other than the first.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
pub struct CallFault {
    pub kind: CallFaultKind,
    #[serde(flatten)]
    pub call: DistinctCall,
}

#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(try_from = "String", into = "String")]
pub enum CallFaultKind {
    RequestLost,
    ResponseLost,
    CalleeKilled,
    CallerKilled,
    /// The response arrives after the caller's timeout, and the caller is killed soon afterwards.
    LateThenKilled,
    Kill(SyscallEdge),
    PowerLoss(SyscallEdge, UnsyncedDiscard),
}

impl CallInventory {
    /// Returns the applicable faults of all calls.
    pub fn faults(&self) -> impl Iterator<Item = CallFault> {
        self.rows.iter().flat_map(|row| {
            row.verdicts.keys().map(move |kind| CallFault { kind: *kind, call: row.call.clone() })
        })
    }

    /// Records the verdict of a run that had one of [`Self::faults`].
    pub fn add(&mut self, outcome: &SweepOutcome) {
        if let Some(fault) = &outcome.selection.call_fault
            && let Some(row) = self.rows.iter_mut().find(|row| row.call == fault.call)
        {
            row.verdicts.insert(fault.kind, Some(outcome.verdict));
        }
    }
}

impl CallFaultKind {
    /// The faults of a [`CallTarget::Network`].
    pub const NETWORK: [Self; 5] = [
        Self::RequestLost,
        Self::ResponseLost,
        Self::CalleeKilled,
        Self::CallerKilled,
        Self::LateThenKilled,
    ];

    /// The faults of a [`CallTarget::Storage`].
    pub const STORAGE: [Self; 8] = [
        Self::Kill(Before),
        Self::Kill(After),
        Self::PowerLoss(Before, All),
        Self::PowerLoss(Before, Data),
        Self::PowerLoss(Before, Random),
        Self::PowerLoss(After, All),
        Self::PowerLoss(After, Data),
        Self::PowerLoss(After, Random),
    ];

    /// Returns the name without the [variant](Self::variant).
    pub fn name(self) -> &'static str {
        match self {
            Self::RequestLost => "request-lost",
            Self::ResponseLost => "response-lost",
            Self::CalleeKilled => "callee-killed",
            Self::CallerKilled => "caller-killed",
            Self::LateThenKilled => "late-then-killed",
            Self::Kill(Before) => "kill-before",
            Self::Kill(After) => "kill-after",
            Self::PowerLoss(Before, _) => "power-loss-before",
            Self::PowerLoss(After, _) => "power-loss-after",
        }
    }

    /// Returns the name of the changes that a power loss discards.
    pub fn variant(self) -> Option<&'static str> {
        let Self::PowerLoss(_, discard) = self else { return None };
        Some(match discard {
            All => "all",
            Data => "data",
            Random => "random",
        })
    }
}

impl fmt::Display for CallFaultKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())?;
        self.variant().map_or(Ok(()), |variant| write!(f, "/{variant}"))
    }
}

impl From<CallFaultKind> for String {
    fn from(kind: CallFaultKind) -> Self {
        kind.to_string()
    }
}

impl TryFrom<String> for CallFaultKind {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        let mut all = Self::NETWORK.into_iter().chain(Self::STORAGE);
        all.find(|kind| kind.to_string() == text).ok_or("unknown fault of a call")
    }
}

impl fmt::Display for CallTarget {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Network { callee, pattern } => write!(f, "{callee} {pattern}"),
            Self::Storage { syscall, path, nth_before, nth_after, after } => {
                write!(f, "{syscall} {path} #{nth_before}")?;
                if nth_after != nth_before {
                    write!(f, "/{nth_after}")?;
                }
                after.as_ref().map_or(Ok(()), |after| write!(f, " after {after}"))
            }
        }
    }
}

impl fmt::Display for CallFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let DistinctCall { caller, target, phase } = &self.call;
        if *phase > 0 {
            write!(f, "{}:", phase.saturating_add(1))?;
        }
        write!(f, "{} {caller} {target}", self.kind)
    }
}

impl FromStr for CallFault {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let parse = || {
            let [first, caller, name, rest] =
                Vec::from_iter(text.splitn(4, ' ')).try_into().ok()?;
            let (number, kind) = str::split_once(first, ':').unwrap_or(("1", first));
            let kind = CallFaultKind::try_from(kind.to_owned()).ok()?;
            let target = if CallFaultKind::NETWORK.contains(&kind) {
                CallTarget::Network { callee: name.to_owned(), pattern: rest.to_owned() }
            } else {
                let (path, nth) = rest.rsplit_once(" #")?;
                let (nth, previous) = nth.split_once(" after ").unwrap_or((nth, ""));
                let (before, after) = nth.split_once('/').unwrap_or((nth, nth));
                let count = |text: &str| text.parse().ok().filter(|nth| *nth > 0);
                CallTarget::Storage {
                    syscall: STORAGE_SYSCALLS.into_iter().find(|it| it.to_string() == name)?,
                    path: path.to_owned(),
                    nth_before: count(before)?,
                    nth_after: count(after)?,
                    after: (!previous.is_empty()).then(|| previous.to_owned()),
                }
            };
            let phase = number.parse::<usize>().ok()?.checked_sub(1)?;
            Some(Self { kind, call: DistinctCall { caller: caller.to_owned(), target, phase } })
        };
        parse().ok_or(
            "expected a column and a row of `squall sweep --each-call`, such as \
             'response-lost shop payments POST /refund', 'kill-before db sync /data/log #7' or \
             'power-loss-after/all db rename /data/state #2'",
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn call_fault_is_unchanged_after_printing_and_parsing() {
        for text in [
            "request-lost a b GET /c:{id}",
            "3:caller-killed a b COMMIT during GET /",
            "kill-before a sync /b #1/c #7",
            "2:power-loss-after/data a remove /b/* #5/3",
            "kill-after a sync /b #5/3 after remove c",
        ] {
            let fault = text.parse::<CallFault>().unwrap();
            assert_eq!(fault.to_string(), text);
            assert_eq!(fault, serde_json::from_value(serde_json::json!(fault)).unwrap());
        }
        for text in [
            "request-lost a b",
            "lost a b c",
            "0:request-lost a b c",
            "kill-after a sync /b",
            "kill-after a sync /b #0",
            "kill-after a b GET / #1",
        ] {
            assert!(text.parse::<CallFault>().is_err(), "{text}");
        }
    }
}
