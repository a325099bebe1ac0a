//! What the command line and the test library share to run a scenario.

mod frontend;
pub mod images;
mod selection;

pub use frontend::Frontend;
pub use selection::{Selection, test_workload};
