//! A timeline diagram of part of a history: one lane per client and instance, one bar per
//! operation.
//!
//! | module | contents |
//! |---|---|
//! | here | the diagram's data model |
//! | [`window`] | the time window; by default, around the requests that violate an invariant |
//! | [`instances`] | reads and writes parsed from instance logs |
//! | `scale` | maps time to columns |
//! | `rows` | assigns overlapping bars to rows |
//! | [`text`] | plain-text output |
//! | [`svg`] | SVG output |
//!
//! Out of scope: checking. The diagram only marks requests that an invariant reported, and
//! overwrites that the instances logged.

pub mod instances;
mod rows;
mod scale;
pub mod svg;
pub mod text;
pub mod window;

use std::collections::{BTreeMap, BTreeSet};

use squall_record::{Cause, Outcome, RequestRecord, RunRecord};

use instances::InstanceStep;
pub use window::DiagramWindow;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HistoryDrawing {
    pub stretch: DiagramWindow,
    /// The diagram's lanes: clients, then service instances, each sorted by name, then one lane for
    /// faults.
    pub lanes: Vec<DrawingLane>,
    /// The instances' reads and writes, in log order.
    pub steps: Vec<InstanceStep>,
}

/// The operations of one client or instance.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DrawingLane {
    pub name: String,
    /// Operations by start time. They may overlap.
    pub bars: Vec<HistoryBar>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HistoryBar {
    /// Start time, in microseconds since the start of the run.
    pub from_us: u64,
    /// Time at which the operation completed or timed out.
    pub to_us: u64,
    pub end: BarEnd,
    pub label: String,
    /// Whether the operation is part of an invariant violation or was overwritten.
    pub is_marked: bool,
}

impl HistoryBar {
    fn label(&self) -> String {
        let mark = if self.is_marked { "!" } else { "" };
        format!("{}{mark}", self.label)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BarEnd {
    Known,
    /// Indeterminate: the operation may have taken effect later.
    Indeterminate,
    Instant,
}

/// Builds the diagram of a time window for the given clients, or for all clients if the list is
/// empty.
pub fn draw(record: &RunRecord, clients: &[String], stretch: DiagramWindow) -> HistoryDrawing {
    let blamed = record.summary.invariants.iter();
    let blamed: BTreeSet<usize> = blamed.flat_map(|one| one.blames.iter().copied()).collect();
    let mut lanes: BTreeMap<&str, Vec<HistoryBar>> = BTreeMap::new();
    for (place, sample) in record.requests.iter().enumerate() {
        let bar = request_bar(sample, blamed.contains(&place));
        if is_selected(sample, clients) {
            lanes.entry(sample.client.as_str()).or_default().push(bar);
        }
    }
    let mut steps = instances::steps(&record.log);
    let reported = instances::bars(&steps);
    let faults = record.events.iter();
    let faults = faults.filter(|one| one.event.cause() != Cause::Note);
    let faults = faults.map(|one| HistoryBar {
        from_us: one.at_us,
        to_us: one.at_us,
        end: BarEnd::Instant,
        label: format!("{} {}", one.host, one.event),
        is_marked: false,
    });
    let faults = [("faults", faults.collect())];
    let all = lanes.into_iter().chain(reported).chain(faults);
    let lanes = all.map(|(name, mut bars)| {
        bars.retain(|bar| stretch.overlaps(bar));
        let name = name.to_owned();
        DrawingLane { name, bars }
    });
    let lanes = lanes.filter(|lane| !lane.bars.is_empty()).collect();
    steps.retain(|step| (stretch.from_us..=stretch.to_us).contains(&step.at_us));
    HistoryDrawing { lanes, steps, stretch }
}

fn is_selected(sample: &RequestRecord, clients: &[String]) -> bool {
    clients.is_empty() || clients.iter().any(|name| sample.client.as_str() == name)
}

fn request_bar(sample: &RequestRecord, is_marked: bool) -> HistoryBar {
    let outcome = sample.classify();
    let label = match (outcome, sample.value) {
        (Outcome::Ok, Some(value)) => value.to_string(),
        (Outcome::Indeterminate, _) => "?".to_owned(),
        _ => sample.outcome.to_string(),
    };
    HistoryBar {
        from_us: sample.sent_us,
        to_us: sample.ended_us(),
        end: match outcome {
            Outcome::Indeterminate => BarEnd::Indeterminate,
            _ => BarEnd::Known,
        },
        label,
        is_marked,
    }
}

/// Formats a time in seconds, to microseconds if `is_exact` and to milliseconds otherwise.
fn seconds(us: u64, is_exact: bool) -> String {
    let (whole, rest) = (us / 1_000_000, us % 1_000_000);
    if is_exact { format!("{whole}.{rest:06}") } else { format!("{whole}.{:03}", rest / 1000) }
}

/// Shortens a long name by dropping its start, because pod names share prefixes.
fn short(name: &str, most: usize) -> String {
    let length = name.chars().count();
    if length <= most {
        return name.to_owned();
    }
    let end = name.chars().skip(length - most + 1);
    "…".chars().chain(end).collect()
}
