//! A finding is a failure that has been saved as a scenario file. This crate reads, identifies and writes those
//! files, and decides which failures they accept.
//!
//! | module | contents |
//! |---|---|
//! | `source` | the scenario in which findings are found, and its directory of findings |
//! | `identity` | whether a failure is a saved finding |
//! | `faults` | the faults in that identity |
//! | `acceptance` | the failures that findings accept |
//! | `size` | how large a failure is, which bounds its acceptance |
//! | `conditions` | whether a saved failure rate still applies |
//! | `gaps` | what a run did not test |
//! | `save` | writes and updates a file |
//!
//! Out of scope: executing runs. `squall-sweep` has the trials that decide whether a finding is fixed.

mod acceptance;
mod conditions;
mod faults;
mod gaps;
mod identity;
mod save;
mod size;
mod source;

pub use acceptance::{Acceptance, accepted_failures};
pub use faults::FaultTarget;
pub use gaps::find_gaps;
pub use identity::{FindingFile, FindingId};
pub use save::{Destination, SavedRun};
pub use size::measure_size;
pub use source::{LockedFindings, Source, directory};
