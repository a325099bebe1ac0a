//! Counts a checker's work against its limits.

use crate::Limits;

/// The work that a checker has done. An error is the reason for an inconclusive result.
pub(crate) struct Budget {
    limits: Limits,
    steps: u64,
    allocated_bytes: usize,
}

impl Budget {
    pub(crate) fn new(limits: Limits) -> Self {
        Self { limits, steps: 0, allocated_bytes: 0 }
    }

    /// Counts `bytes` more memory, which the checker retains until it returns.
    pub(crate) fn allocate(&mut self, bytes: usize) -> Result<(), String> {
        self.allocated_bytes += bytes;
        self.spend(0, self.allocated_bytes)
    }

    /// Counts `steps` more steps, at a time when the checker uses `memory_bytes`.
    pub(crate) fn spend(&mut self, steps: usize, memory_bytes: usize) -> Result<(), String> {
        self.steps += steps as u64;
        let limit = if self.steps > self.limits.steps {
            format!("{} steps", self.limits.steps)
        } else if memory_bytes > self.limits.memory_bytes {
            format!("{} MiB", self.limits.memory_bytes >> 20)
        } else {
            return Ok(());
        };
        Err(format!("the checker reached its limit of {limit}; use fewer operations"))
    }
}
