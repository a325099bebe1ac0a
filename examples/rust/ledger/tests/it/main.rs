//! Fault tests of the ledger: written faults, generated ones, and a bug that proptest finds.

mod first;
mod generated;
mod locks;
