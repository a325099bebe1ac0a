//! The violations that a history checker found, by class.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::RunRecord;

/// The violations of one class. `Display` states what happened: `3 acknowledged writes were lost`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Anomaly {
    pub kind: AnomalyKind,
    /// The checker's name of the class: `lost`, `G1c`.
    pub class: String,
    pub count: usize,
    /// The first operations that wrote the lost, duplicated or unfinished elements, as indices into the
    /// record's `requests`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub writes: Vec<usize>,
}

#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "snake_case")]
pub enum AnomalyKind {
    Lost,
    Duplicated,
    /// Work that was accepted and never completed.
    Unfinished,
    /// A field of an item no longer has the value that was written.
    Changed,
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
    /// Returns a sample of the [`Anomaly::writes`] of all checks: the first and the last between each
    /// two faults, so that it covers different causes.
    pub fn anomalous_writes(&self) -> impl Iterator<Item = (&Anomaly, usize)> {
        const SAMPLE_MAX: usize = 12;
        let period = |index: &usize| {
            let sent_us = self.requests.get(*index).map_or(0, |request| request.sent_us);
            self.events.iter().filter(|it| it.is_fault() && it.at_us <= sent_us).count()
        };
        let anomalies = self.summary.invariants.iter().flat_map(|check| &check.anomalies);
        anomalies.flat_map(move |anomaly| {
            let periods = anomaly.writes.chunk_by(|one, next| period(one) == period(next));
            let mut sample = Vec::from_iter(periods.flat_map(|all| [all[0], all[all.len() - 1]]));
            sample.dedup();
            sample.into_iter().take(SAMPLE_MAX).map(move |index| (anomaly, index))
        })
    }

    /// If a read had a wrong total, returns a sample of the earlier requests that can have been applied in
    /// part or twice: the last that failed, and the slowest.
    pub fn suspect_transfers(&self) -> Vec<usize> {
        const SAMPLE_MAX: usize = 16;
        let mut checks = self.summary.invariants.iter();
        let check =
            checks.find(|it| it.anomalies.iter().any(|it| it.kind == AnomalyKind::WrongTotal));
        let Some(read) = check.and_then(|it| self.requests.get(*it.blames.iter().max()?)) else {
            return Vec::new();
        };

        let earlier = self.requests.iter().enumerate().filter(|(_, it)| {
            it.sent_us < read.ended_us()
                && !it.is_reported()
                && it.operation.as_ref().is_none_or(|it| it.f.as_str() != "read")
        });
        let (mut slowest, failed): (Vec<_>, Vec<_>) = earlier.partition(|(_, it)| it.is_ok());
        slowest.sort_by_key(|(_, it)| it.latency_us);

        let samples = [failed, slowest].map(|all| all.into_iter().rev().take(SAMPLE_MAX));
        samples.into_iter().flatten().map(|(index, _)| index).collect()
    }
}

/// Describes the anomalies. `{:#}` omits their number.
impl fmt::Display for Anomaly {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        use AnomalyKind::*;
        let Self { kind, class, count, .. } = self;
        let (count, s, were) = match count {
            _ if f.alternate() => ("some".to_owned(), "s", "were"),
            1 => (count.to_string(), "", "was"),
            _ => (count.to_string(), "s", "were"),
        };
        match kind {
            Lost => write!(f, "{count} acknowledged write{s} {were} lost"),
            Duplicated => write!(f, "{count} write{s} {were} duplicated"),
            Unfinished => write!(f, "{count} accepted item{s} {were} never finished"),
            Changed => write!(f, "{count} item{s} {were} read with a value that was not written"),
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
