//! What a container was doing when it was killed or paused, lost power, or reached a failpoint.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
pub use squall_fault::activity::{
    FileActivity, FileChange, FileChangeKind, GuestActivity, ThreadActivity,
};
pub use squall_fault::disk::{DiscardedChange, DiscardedKind};

use crate::{Line, Name, RunRecord};

/// Number of log lines in an [`ActivityExcerpt`].
const LAST_LINES: usize = 5;

/// The state of a fault's target at one instant.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct TargetActivity {
    /// Microseconds since the start of the run.
    pub at_us: u64,
    pub container: Name,
    /// The faults at this instant, in order.
    pub triggers: Vec<ActivityTrigger>,
    /// `None` unless the container was running a guest.
    pub guest: Option<GuestActivity>,
    /// The changes that a power loss discarded, sorted by path.
    pub discarded: Vec<DiscardedChange>,
    /// The number of further discarded changes, which exceeded the limit.
    pub discarded_omitted: usize,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum ActivityTrigger {
    /// SIGKILL, from a step or from the control plane.
    Kill,
    Pause,
    PowerLoss,
    /// A failpoint fired at this event: `after sync of /data/wal/0.wal`.
    Failpoint(String),
}

/// An activity with the log lines that preceded it. Reports need nothing else to show it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ActivityExcerpt {
    pub activity: TargetActivity,
    /// The container's last lines, oldest first. Empty if the log may have dropped them.
    pub last_lines: Vec<Line>,
}

impl RunRecord {
    /// Returns an excerpt for each activity, in time order.
    pub fn activity_excerpts(&self) -> Vec<ActivityExcerpt> {
        let lines = &self.log.lines;
        let excerpt = |activity: &TargetActivity| {
            let end = lines.partition_point(|line| line.at_us <= activity.at_us);
            let is_complete = end < lines.len() || self.log.dropped == 0;
            let container_lines =
                lines[..end].iter().rev().filter(|line| line.host == activity.container);
            let count = if is_complete { LAST_LINES } else { 0 };
            let mut last_lines = Vec::from_iter(container_lines.take(count).cloned());
            last_lines.reverse();
            ActivityExcerpt { activity: activity.clone(), last_lines }
        };
        self.activities.iter().map(excerpt).collect()
    }
}
