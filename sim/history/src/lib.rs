//! Checkers for Jepsen-style operation histories.
//!
//! A checker compares identities, not counts, and names the operations that violate its model.
//! Checkers are deterministic: their time and memory limits are counted in steps and bytes.
//!
//! Out of scope: reading operations from a program's output (`squall-runner`), and the names and
//! parameters in scenario files (`squall-check`).

pub mod bank;
pub mod counter;
pub mod finishes;
pub mod keeps_fields;
pub mod linearizable;
pub mod list_append;
pub mod lock;
pub mod queue;
pub mod set;

mod budget;
mod ending;
mod finding;
mod history;
mod select;
mod text;
mod values;
mod violations;

pub use ending::{DEFAULT_LAG_US, Ending};
pub use finding::{Anomaly, Finding, Limits};
pub use history::{Entry, History};
pub use select::check_functions;
pub use text::seconds;
