//! The `counter/` invariants. They check the values that increments and reads of a counter return.

pub mod increments_add_up;
pub mod linearizable;

#[cfg(test)]
mod boundary_tests;
pub(crate) mod counting;
#[cfg(test)]
mod fixtures;
mod history;
