//! A timeline diagram of part of a history: one lane per process, client and instance, one bar per
//! operation.
//!
//! | module | contents |
//! |---|---|
//! | here | the diagram's data model |
//! | [`window`] | the time window; by default, around the requests that violate an invariant |
//! | [`violation`] | a diagram of only the operations in a violation |
//! | `instances` | reads and writes parsed from instance logs |
//! | `scale` | maps time to columns |
//! | `rows` | assigns overlapping bars to rows |
//! | [`text`] | plain-text output |
//! | [`svg`] | SVG output |
//!
//! Out of scope: checking. The diagram only marks requests that an invariant reported, and
//! overwrites that the instances logged.

mod instances;
mod rows;
mod scale;
pub mod svg;
pub mod text;
pub mod violation;
pub mod window;

use std::collections::{BTreeMap, BTreeSet};

use squall_record::{Cause, Outcome, RequestRecord, RunRecord};

use crate::operation;
use instances::InstanceStep;
use squall_record::untrusted::one_line;
pub use window::DiagramWindow;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HistoryDrawing {
    pub window: DiagramWindow,
    /// The diagram's lanes: clients and processes, then service instances, each sorted by name, then one lane for
    /// faults.
    pub lanes: Vec<DrawingLane>,
    /// The instances' reads and writes, in log order.
    steps: Vec<InstanceStep>,
    /// Empty if the axis is linear in time. Otherwise the times of the window and the bars are only
    /// positions, and this list has the real time in microseconds of each position.
    ticks: Vec<(u64, u64)>,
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
pub fn draw(record: &RunRecord, clients: &[String], window: DiagramWindow) -> HistoryDrawing {
    let blamed = record.summary.invariants.iter().filter(|one| one.passed == Some(false));
    let blamed: BTreeSet<usize> = blamed.flat_map(|one| one.blames.iter().copied()).collect();
    let mut lanes: BTreeMap<_, Vec<HistoryBar>> = BTreeMap::new();
    for (index, request) in record.requests.iter().enumerate() {
        if is_selected(request, clients) {
            let bar = request_bar(request, blamed.contains(&index));
            lanes.entry(lane_key(request)).or_default().push(bar);
        }
    }
    let mut steps = instances::steps(&record.log);
    let reported = instances::bars(&steps).into_iter().chain([("faults", fault_bars(record))]);
    let reported = reported.map(|(name, bars)| (name.to_owned(), bars));
    let all = lanes.into_iter().map(|((.., name), bars)| (name, bars)).chain(reported);
    let lanes = all.map(|(name, mut bars)| {
        bars.retain(|bar| window.overlaps(bar));
        DrawingLane { name, bars }
    });
    let lanes = lanes.filter(|lane| !lane.bars.is_empty()).collect();
    steps.retain(|step| (window.from_us..=window.to_us).contains(&step.at_us));
    HistoryDrawing { lanes, steps, window, ticks: Vec::new() }
}

/// Returns the sort key of a request's lane, which ends with the lane's name. The length makes
/// process 9 sort before process 10.
fn lane_key(request: &RequestRecord) -> (&str, usize, String) {
    let source = request.operation.as_ref().map_or(&request.client, |one| &one.source);
    let name = operation::process(request);
    (source.as_str(), name.len(), name)
}

fn fault_bars(record: &RunRecord) -> Vec<HistoryBar> {
    let faults = record.events.iter().filter(|one| one.event.cause() != Cause::Note);
    let bars = faults.map(|one| HistoryBar {
        from_us: one.at_us,
        to_us: one.at_us,
        end: BarEnd::Instant,
        label: one_line(&format!("{} {}", one.host, one.event), usize::MAX),
        is_marked: false,
    });
    bars.collect()
}

fn is_selected(request: &RequestRecord, clients: &[String]) -> bool {
    clients.is_empty() || clients.iter().any(|name| request.client.as_str() == name)
}

fn request_bar(request: &RequestRecord, is_marked: bool) -> HistoryBar {
    let outcome = operation::outcome(request);
    let label = match (&request.operation, outcome, request.value) {
        (Some(one), ..) => operation::label(one, operation::LABEL_MAX),
        (_, Outcome::Ok, Some(value)) => value.to_string(),
        (_, Outcome::Indeterminate, _) => "?".to_owned(),
        _ => request.outcome.to_string(),
    };
    HistoryBar {
        from_us: operation::invoked_us(request),
        to_us: request.ended_us(),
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
    let whole = us / 1_000_000;
    let rest = us % 1_000_000;
    if is_exact { format!("{whole}.{rest:06}") } else { format!("{whole}.{:03}", rest / 1000) }
}

/// Shortens a long name by dropping its start, because pod names share prefixes.
fn short(name: &str, chars_max: usize) -> String {
    let length = name.chars().count();
    if length <= chars_max {
        return name.to_owned();
    }
    let end = name.chars().skip(length - chars_max + 1);
    "…".chars().chain(end).collect()
}
