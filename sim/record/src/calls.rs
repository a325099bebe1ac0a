//! The distinct calls between services, the faults with which each is tested, and the results.

use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

use crate::sweep::{SweepOutcome, SweepVerdict};

/// The distinct calls of a run without faults.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CallInventory {
    /// Ordered by caller, callee and first occurrence.
    pub rows: Vec<CallRow>,
    /// Describes the calls that `rows` omits or merges.
    pub notes: Vec<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CallRow {
    #[serde(flatten)]
    pub call: DistinctCall,
    /// The applicable faults, each with the verdict of its run once that has ended.
    pub verdicts: BTreeMap<CallFaultKind, Option<SweepVerdict>>,
}

/// Selects the first call from one service to another that matches a pattern.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct DistinctCall {
    pub caller: String,
    pub callee: String,
    /// The value of a failpoint's `call` key.
    #[serde(rename = "call")]
    pub pattern: String,
    /// The index of the phase in which the call occurs.
    pub phase: usize,
}

/// One fault at one call. Written as `response-lost shop payments POST /refund`, with a prefix such
/// as `2:` for a phase other than the first.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct CallFault {
    pub kind: CallFaultKind,
    #[serde(flatten)]
    pub call: DistinctCall,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum CallFaultKind {
    RequestLost,
    ResponseLost,
    CalleeKilled,
    CallerKilled,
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
    pub const ALL: [Self; 4] =
        [Self::RequestLost, Self::ResponseLost, Self::CalleeKilled, Self::CallerKilled];

    pub fn as_str(self) -> &'static str {
        match self {
            Self::RequestLost => "request-lost",
            Self::ResponseLost => "response-lost",
            Self::CalleeKilled => "callee-killed",
            Self::CallerKilled => "caller-killed",
        }
    }
}

impl fmt::Display for CallFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let DistinctCall { caller, callee, pattern, phase } = &self.call;
        if *phase > 0 {
            write!(f, "{}:", phase.saturating_add(1))?;
        }
        write!(f, "{} {caller} {callee} {pattern}", self.kind.as_str())
    }
}

impl FromStr for CallFault {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let parse = || {
            let mut words = text.splitn(4, ' ');
            let first = words.next()?;
            let (number, kind) = first.split_once(':').unwrap_or(("1", first));
            let call = DistinctCall {
                caller: words.next()?.to_owned(),
                callee: words.next()?.to_owned(),
                pattern: words.next()?.to_owned(),
                phase: number.parse::<usize>().ok()?.checked_sub(1)?,
            };
            let kind = CallFaultKind::ALL.into_iter().find(|it| it.as_str() == kind)?;
            Some(Self { kind, call })
        };
        parse().ok_or(
            "expected request-lost, response-lost, callee-killed or caller-killed, and then a caller, \
             a callee and a call, such as 'response-lost shop payments POST /refund'",
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn call_fault_is_unchanged_after_printing_and_parsing() {
        for text in ["request-lost a b GET /c:{id}", "3:caller-killed a b COMMIT during GET /"] {
            assert_eq!(text.parse::<CallFault>().unwrap().to_string(), text);
        }
        for text in ["request-lost a b", "lost a b c", "0:request-lost a b c"] {
            assert!(text.parse::<CallFault>().is_err(), "{text}");
        }
    }
}
