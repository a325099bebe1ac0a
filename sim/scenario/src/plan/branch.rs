//! The part of a plan that reseeds its run at a virtual time.

use std::fmt::Debug;
use std::sync::Arc;
use std::time::Duration;

use squall_record::Branch;

use crate::Scenario;

/// A branch of the run that the rest of the plan describes. Only the simulation supports it.
#[derive(Clone, Debug)]
pub struct PlannedBranch {
    pub name: Branch,
    /// `None` if the run has no generated faults.
    pub faults: Option<Arc<dyn BranchFaults>>,
}

/// Generates the faults of a branch. This happens during the run, because the start times of the
/// phases are not known earlier.
pub trait BranchFaults: Debug + Send + Sync {
    /// Returns the plan's scenario, with other generated faults in place of those that have not
    /// started. `elapsed` has the time since the start of each phase that has started.
    fn generate(&self, elapsed: &[Duration]) -> Scenario;
}
