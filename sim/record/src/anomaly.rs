//! The violations that a history checker found, by class.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::RunRecord;

/// The violations of one class. `Display` states what happened: `3 acknowledged writes were lost`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Anomaly {
    pub kind: AnomalyKind,
    /// The checker's name of the class: `lost`, `G1c`.
    pub class: String,
    pub count: usize,
    /// A sample of the operations that wrote the lost or duplicated elements, as indices into the
    /// record's `requests`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub writes: Vec<usize>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum AnomalyKind {
    Lost,
    Duplicated,
    Unexpected,
    Divergent,
    Reordered,
    LowRead,
    HighRead,
    WrongTotal,
    NegativeBalance,
    TwoHolders,
    NonLinearizable,
    /// A violation of an isolation level, which has several classes.
    #[default]
    Isolation,
}

impl RunRecord {
    /// Returns the [`Anomaly::writes`] of all checks.
    pub fn anomalous_writes(&self) -> impl Iterator<Item = (AnomalyKind, usize)> {
        let anomalies = self.summary.invariants.iter().flat_map(|check| &check.anomalies);
        anomalies.flat_map(|anomaly| anomaly.writes.iter().map(move |index| (anomaly.kind, *index)))
    }
}

impl fmt::Display for Anomaly {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        use AnomalyKind::*;
        let Self { kind, class, count, .. } = self;
        let (s, were) = if *count == 1 { ("", "was") } else { ("s", "were") };
        match kind {
            Lost => write!(f, "{count} acknowledged write{s} {were} lost"),
            Duplicated => write!(f, "{count} write{s} {were} duplicated"),
            Unexpected => write!(f, "{count} value{s} {were} read without a successful write"),
            Divergent => write!(f, "{count} value{s} {were} missing from some replicas"),
            Reordered => write!(f, "{count} value{s} {were} delivered out of order"),
            LowRead => write!(f, "{count} read{s} of a counter {were} too low"),
            HighRead => write!(f, "{count} read{s} of a counter {were} too high"),
            WrongTotal => write!(f, "{count} read{s} had a wrong total balance"),
            NegativeBalance => write!(f, "{count} read{s} had a negative balance"),
            TwoHolders => write!(f, "a lock was acquired {count} time{s} while it was held"),
            NonLinearizable => write!(f, "{count} key{s} {were} not linearizable"),
            Isolation => write!(f, "transactions had {count} isolation violation{s} ({class})"),
        }
    }
}
