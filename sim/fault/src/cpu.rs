//! The CPU model of a host, and CPU stress.

use std::time::Duration;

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
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct CpuLoad {
    pub workers: u32,
    /// Fraction of a core that each loop tries to use, from 0 to 1.
    pub load: f64,
}
