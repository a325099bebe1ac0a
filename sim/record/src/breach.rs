//! What of a run does not hold: the identity of a failure, by which runs of different seeds and of
//! different scenarios are told to fail in the same way or not.

use std::fmt;

use crate::summary::Summary;
use serde::{Deserialize, Serialize};

/// A judgement that does not hold.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Breach {
    /// The invariant, or what is expected.
    pub what: String,
    /// The phase that expects it; `None` for what must hold over the whole run.
    pub phase: Option<String>,
}

impl Breach {
    /// Everything that does not hold, invariants first.
    pub fn all_of(summary: &Summary) -> Vec<Self> {
        Self::judged_as(Some(false), summary)
    }

    /// Everything that may not hold, since the run shows nothing about it.
    pub fn possible_in(summary: &Summary) -> Vec<Self> {
        Self::judged_as(None, summary)
    }

    fn judged_as(wanted: Option<bool>, summary: &Summary) -> Vec<Self> {
        let invariants = summary.invariants.iter();
        let invariants = invariants.map(|one| (one.holds, &one.name, None));
        let expectations = summary.phases.iter().flat_map(|phase| {
            let expected = phase.expectations.iter();
            expected.map(|one| (one.holds, &one.what, Some(&phase.name)))
        });
        let mut all = Vec::new();
        for (holds, what, phase) in invariants.chain(expectations) {
            let breach = Self { what: what.clone(), phase: phase.cloned() };
            if holds == wanted && !all.contains(&breach) {
                all.push(breach);
            }
        }
        all
    }
}

impl fmt::Display for Breach {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.phase {
            Some(phase) => write!(f, "{} in \"{phase}\"", self.what),
            None => f.write_str(&self.what),
        }
    }
}
