//! `cpu`, the CPU model of each container, and `tolerance`, the allowed difference between
//! simulated and real metrics in `squall compare`.
//!
//! Out of scope: CPU limits, which come from the manifests, and CPU stress, which is a step.

use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::values::{As, BoundedInteger};
use crate::units::{Share, Time};

/// CPU model of each container. Clients use no CPU time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize, JsonSchema)]
#[serde(default)]
pub struct CpuSettings {
    /// CPU time that one poll of an async task takes on one core. `0` makes polls free. Default:
    /// 10us.
    #[serde(with = "As::<Time>")]
    pub poll: Duration,
    /// Number of cores available to each container. Default: 2.
    #[serde(with = "As::<BoundedInteger<1, 1_024>>")]
    pub cores: u32,
}

impl Default for CpuSettings {
    /// Returns the default CPU model, which was measured on Squall's own services; see
    /// docs/src/cpu.md.
    fn default() -> Self {
        Self { poll: Duration::from_micros(10), cores: 2 }
    }
}

/// Allowed difference between a simulated and a real metric. The larger of the two bounds applies.
#[derive(Clone, Copy, Debug, PartialEq, Deserialize, Serialize, JsonSchema)]
#[serde(default)]
pub struct ToleranceSettings {
    /// Allowed difference as a percentage of the metric. Default: 15%.
    pub relative: Share,
    /// Allowed difference as a duration. Default: 100ms.
    #[serde(with = "As::<Time>")]
    pub absolute: Duration,
}

impl Default for ToleranceSettings {
    fn default() -> Self {
        Self { relative: Share(0.15), absolute: Duration::from_millis(100) }
    }
}
