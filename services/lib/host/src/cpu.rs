//! CPU time accounting. Guests compute outside the simulator, so their CPU time must be charged
//! explicitly.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

/// Accumulates CPU time for one host. Clones share it. Has no effect on a real host.
#[derive(Clone, Debug, Default)]
pub struct CpuMeter(Arc<Readings>);

#[derive(Debug, Default)]
struct Readings {
    charged_ns: AtomicU64,
    is_contended: AtomicBool,
}

impl CpuMeter {
    /// Charges CPU time to this process. The process's next `yield_now` then takes that much
    /// virtual time, or longer under CPU contention.
    pub fn charge(&self, time: Duration) {
        self.0.charged_ns.fetch_add(time.as_nanos() as u64, Ordering::Relaxed);
    }

    /// Returns and resets the charged time, in nanoseconds. For the simulator.
    pub fn take_ns(&self) -> u64 {
        self.0.charged_ns.swap(0, Ordering::Relaxed)
    }

    /// Returns true if busy loops are competing for the CPU, so that threads are preempted often.
    pub fn is_contended(&self) -> bool {
        self.0.is_contended.load(Ordering::Relaxed)
    }

    /// Sets whether the CPU is contended. For the simulator.
    pub fn set_contended(&self, is_contended: bool) {
        self.0.is_contended.store(is_contended, Ordering::Relaxed);
    }
}
