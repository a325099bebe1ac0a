//! Defines which reads are final, and which writes they must decide.

use crate::Entry;
use crate::text::{seconds, short};

/// How long a write may take to appear in reads, unless the scenario sets a lag.
pub const DEFAULT_LAG_US: u64 = 60_000_000;

/// The end of a run's faults and of its scenario.
#[derive(Clone, Copy, Debug, Default)]
pub struct Ending {
    /// When the last fault was healed, if there was one.
    pub healed_us: Option<u64>,
    /// When the scenario ended, if the run continued for final reads.
    pub scenario_end_us: Option<u64>,
}

impl Ending {
    /// Returns true if `entry` was invoked after all faults were healed.
    pub(crate) fn follows_faults(self, entry: &Entry<'_>) -> bool {
        Some(entry.invoked_us) > self.healed_us
    }

    /// Returns true if `write` was invoked during the scenario, so that a read must decide it.
    pub(crate) fn includes(self, write: &Entry<'_>) -> bool {
        self.scenario_end_us.is_none_or(|end_us| write.invoked_us <= end_us)
    }

    /// Returns how long the system had been without faults, and had `write`, when `read` began.
    pub(crate) fn age_us(self, write: &Entry<'_>, read: &Entry<'_>) -> u64 {
        read.invoked_us.saturating_sub(write.completed_us.max(self.healed_us.unwrap_or(0)))
    }

    /// Returns the reason for an inconclusive result if no final `f` follows `write`.
    pub(crate) fn unread(self, write: &Entry<'_>, f: &str) -> String {
        let healed = self.healed_us.map(|us| format!(" and the last fault, until {}", seconds(us)));
        format!(
            "no successful `{f}` follows {write} with the value {}{}; end the workload with a \
             `{f}` after all faults are healed, for example in a `finally` command",
            short(write.argument()),
            healed.unwrap_or_default()
        )
    }
}
