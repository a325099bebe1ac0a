//! The result of a checker, and the limits on its work.

use std::collections::BTreeMap;

use squall_record::{AnomalyKind, Dependency};

/// The result of checking a history.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Finding {
    /// The history satisfies the model. Holds a summary of what was checked.
    Valid(String),
    /// The anomalies, most severe first. Never empty.
    Invalid(Vec<Anomaly>),
    /// The checker reached a limit, or the history lacks what it needs. Holds the reason.
    Inconclusive(String),
    /// Inconclusive, while the final reads lack `count` acknowledged writes.
    Missing { reason: String, count: usize },
}

/// One class of violation, with its first or smallest example.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Anomaly {
    pub kind: AnomalyKind,
    /// The class: `lost`, `duplicated`, `G1c`.
    pub class: &'static str,
    /// The number of occurrences that were found.
    pub count: usize,
    /// One line that names the values and operations of the example.
    pub detail: String,
    /// The operations of the example, as [`Entry::id`](crate::Entry::id)s.
    pub operations: Vec<usize>,
    /// The operation that wrote each lost or duplicated element.
    pub writes: Vec<usize>,
    /// The dependency cycle, if the example is one.
    pub cycle: Vec<Dependency>,
    /// Whether the example depends on the real-time order of operations from different sources.
    pub depends_on_timing: bool,
}

/// Bounds on a checker's work. A checker that reaches one is inconclusive.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// Maximum number of search steps. This bounds time without reading a clock.
    pub steps: u64,
    /// Approximate maximum size of the checker's own data.
    pub memory_bytes: usize,
}

impl Default for Limits {
    fn default() -> Self {
        Self { steps: 200_000_000, memory_bytes: 512 << 20 }
    }
}

impl Finding {
    /// Returns the number of occurrences of each class of anomaly.
    pub fn counts(&self) -> BTreeMap<&'static str, usize> {
        let Self::Invalid(anomalies) = self else {
            return BTreeMap::new();
        };
        anomalies.iter().map(|anomaly| (anomaly.class, anomaly.count)).collect()
    }
}
