//! The CPU model of a host, and CPU stress.

use std::fmt;
use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::Percent;

/// The CPU resources of a host, as seen by its processes.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct CpuModel {
    pub cores: u32,
    /// CFS quota in cores (`cpus`, `limits.cpu`); `None` for no limit.
    pub limit: Option<f64>,
    /// Average CPU time of one task poll on one core.
    pub poll: Duration,
    /// Standard deviation of the poll time, as a fraction of `poll`. It models caches, interrupts
    /// and noisy neighbours. 0 makes the time constant.
    pub spread: f64,
}

/// Busy loops that share the process's CPU limit (`stress-ng --cpu WORKERS --cpu-load LOAD`).
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct CpuLoad {
    pub workers: u32,
    /// Fraction of a core that each loop tries to use, from 0 to 1.
    pub load: f64,
}

impl CpuLoad {
    /// Returns this load with fewer workers, fewest first.
    pub(crate) fn weaker(self) -> impl Iterator<Item = Self> {
        let counts = (0..u32::BITS).map(|exponent| 1 << exponent);
        counts
            .take_while(move |count| *count < self.workers)
            .map(move |workers| Self { workers, ..self })
    }
}

impl fmt::Display for CpuLoad {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} x {}", self.workers, Percent(self.load))
    }
}
