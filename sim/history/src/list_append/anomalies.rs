//! The classes of anomaly, and a collection that retains one example of each.

use std::collections::BTreeMap;

use super::Consistency;
use crate::Anomaly;

/// A class of anomaly, in report order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Class {
    /// A read contains an element that was never appended.
    Unexpected,
    /// A read contains an element twice.
    Duplicate,
    /// A read does not reflect the appends of its own transaction.
    Internal,
    /// No single order of a key's appends explains its reads.
    IncompatibleOrder,
    /// A read contains an element of a failed transaction.
    G1a,
    /// A read ends with an element that is not its transaction's last append to the key.
    G1b,
    /// Two transactions read the same version of a key, and both append to it.
    LostUpdate,
    /// Two reads in one transaction differ by more than its own appends.
    NonRepeatableRead,
    Cycle(Order, Shape),
}

/// The edges that a cycle needs. Each variant includes the previous ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Order {
    Data,
    Process,
    Realtime,
}

/// The data dependencies in a cycle, most severe first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Shape {
    /// Only `ww` edges.
    G0,
    /// `ww` and `wr` edges.
    G1c,
    /// Exactly one `rw` edge.
    Single,
    /// Several `rw` edges, no two of them adjacent.
    Nonadjacent,
    /// Two adjacent `rw` edges.
    G2,
}

/// The anomalies that violate a consistency model.
pub(super) struct Anomalies {
    consistency: Consistency,
    found: BTreeMap<Class, Anomaly>,
}

impl Anomalies {
    pub(super) fn new(consistency: Consistency) -> Self {
        Self { consistency, found: BTreeMap::new() }
    }

    /// Counts an occurrence, unless the model allows it. Calls `example` for the first one.
    pub(super) fn add(&mut self, class: Class, example: impl FnOnce() -> (Vec<usize>, String)) {
        if self.consistency.forbids(class) {
            let first = || {
                let (mut operations, detail) = example();
                operations.dedup();
                Anomaly { class: class.name(), detail, operations, ..Anomaly::default() }
            };
            self.found.entry(class).or_insert_with(first).count += 1;
        }
    }

    /// Counts a forbidden cycle. The shortest one of a class is its example.
    pub(super) fn add_cycle(&mut self, class: Class, example: Anomaly) {
        let stored = self.found.entry(class).or_default();
        if stored.count == 0 || example.cycle.len() < stored.cycle.len() {
            *stored = Anomaly { class: class.name(), count: stored.count, ..example };
        }
        stored.count += 1;
    }

    pub(super) fn into_sorted(self) -> Vec<Anomaly> {
        self.found.into_values().collect()
    }
}

impl Class {
    fn name(self) -> &'static str {
        const CYCLES: [[&str; 3]; 5] = [
            ["G0", "G0-process", "G0-realtime"],
            ["G1c", "G1c-process", "G1c-realtime"],
            ["G-single", "G-single-process", "G-single-realtime"],
            ["G-nonadjacent", "G-nonadjacent-process", "G-nonadjacent-realtime"],
            ["G2-item", "G2-item-process", "G2-item-realtime"],
        ];
        match self {
            Self::Unexpected => "unexpected-element",
            Self::Duplicate => "duplicate-element",
            Self::Internal => "internal",
            Self::IncompatibleOrder => "incompatible-order",
            Self::G1a => "G1a",
            Self::G1b => "G1b",
            Self::LostUpdate => "lost-update",
            Self::NonRepeatableRead => "non-repeatable-read",
            Self::Cycle(order, shape) => CYCLES[shape as usize][order as usize],
        }
    }
}
