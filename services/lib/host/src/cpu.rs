//! A machine's processor, as far as it must be told what is computed: a real program beside the simulation computes where
//! nobody else sees it.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

/// The processor of one machine; clones share it. A real one knows by itself what it does.
#[derive(Clone, Debug, Default)]
pub struct CpuMeter(Arc<Readings>);

#[derive(Debug, Default)]
struct Readings {
    charged_ns: AtomicU64,
    is_contended: AtomicBool,
}

impl CpuMeter {
    /// This process has computed for so long: what it does after its next `yield_now` comes after that, and later still
    /// where others use the processor, too.
    pub fn charge(&self, time: Duration) {
        self.0.charged_ns.fetch_add(time.as_nanos() as u64, Ordering::Relaxed);
    }

    /// What was charged since the last look, in ns, for whoever plays the processor.
    pub fn take_ns(&self) -> u64 {
        self.0.charged_ns.swap(0, Ordering::Relaxed)
    }

    /// Whether busy loops compete for the processor, so that threads often lose it.
    pub fn is_contended(&self) -> bool {
        self.0.is_contended.load(Ordering::Relaxed)
    }

    /// For whoever plays the processor.
    pub fn set_contended(&self, is_contended: bool) {
        self.0.is_contended.store(is_contended, Ordering::Relaxed);
    }
}
