//! Consistency models, and the anomalies that each one forbids.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::anomalies::{Class, Order, Shape};

/// A transactional consistency model, as defined by Adya and named by Jepsen.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Consistency {
    /// Forbids G0.
    ReadUncommitted,
    /// Also forbids G1a, G1b and G1c.
    ReadCommitted,
    /// Forbids every dependency cycle. Without predicate reads, this equals serializability.
    RepeatableRead,
    /// Forbids every dependency cycle that has no two adjacent `rw` edges.
    SnapshotIsolation,
    /// Forbids every dependency cycle.
    #[default]
    Serializable,
    /// Snapshot isolation in which a transaction observes the earlier ones of its process.
    StrongSessionSnapshotIsolation,
    /// Snapshot isolation in which a transaction observes all that completed before it started.
    StrongSnapshotIsolation,
    /// Serializable in an order that is consistent with the order of each process.
    StrongSessionSerializable,
    /// Serializable in an order that is consistent with real time.
    StrictSerializable,
}

impl Consistency {
    pub(super) fn forbids(self, class: Class) -> bool {
        let reads_committed = self.weakest_cycle() >= Shape::G1c;
        match class {
            Class::Unexpected | Class::Duplicate | Class::Internal => true,
            Class::IncompatibleOrder | Class::G1a | Class::G1b => reads_committed,
            Class::NonRepeatableRead | Class::LostUpdate => self.weakest_cycle() >= Shape::Single,
            Class::Cycle(order, shape) => order <= self.order() && shape <= self.weakest_cycle(),
        }
    }

    /// Returns the least severe shape of cycle that the model forbids.
    pub(super) fn weakest_cycle(self) -> Shape {
        match self {
            Self::ReadUncommitted => Shape::G0,
            Self::ReadCommitted => Shape::G1c,
            Self::SnapshotIsolation
            | Self::StrongSessionSnapshotIsolation
            | Self::StrongSnapshotIsolation => Shape::Nonadjacent,
            Self::RepeatableRead
            | Self::Serializable
            | Self::StrongSessionSerializable
            | Self::StrictSerializable => Shape::G2,
        }
    }

    /// Returns the order that the model requires in addition to the data dependencies.
    pub(super) fn order(self) -> Order {
        match self {
            Self::StrongSessionSnapshotIsolation | Self::StrongSessionSerializable => {
                Order::Process
            }
            Self::StrongSnapshotIsolation | Self::StrictSerializable => Order::Realtime,
            _ => Order::Data,
        }
    }
}

impl fmt::Display for Consistency {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::ReadUncommitted => "read-uncommitted",
            Self::ReadCommitted => "read-committed",
            Self::RepeatableRead => "repeatable-read",
            Self::SnapshotIsolation => "snapshot-isolation",
            Self::Serializable => "serializable",
            Self::StrongSessionSnapshotIsolation => "strong-session-snapshot-isolation",
            Self::StrongSnapshotIsolation => "strong-snapshot-isolation",
            Self::StrongSessionSerializable => "strong-session-serializable",
            Self::StrictSerializable => "strict-serializable",
        })
    }
}
