//! The simulated x86-64 CPU.

pub(crate) mod cpu;
pub(crate) mod cpuid_sites;

use cpu::SimulatedCpu;
use libc::{AT_HWCAP, AT_HWCAP2, AT_MINSIGSTKSZ};

/// Returns the simulated value of an entry of the auxiliary vector, if it depends on the CPU.
pub(crate) fn auxv_value(key: u64) -> Option<u64> {
    match key {
        AT_HWCAP => Some(SimulatedCpu::get().cpuid(1, 0)[3].into()),
        AT_HWCAP2 => Some(0), // neither ring-3 MWAIT nor FSGSBASE
        AT_MINSIGSTKSZ => Some(SimulatedCpu::get().min_signal_stack_bytes()),
        _ => None,
    }
}

/// Returns /proc/cpuinfo.
pub(crate) fn cpuinfo() -> String {
    SimulatedCpu::get().cpuinfo()
}

/// Returns the features of the simulated CPU that the real one lacks.
pub(crate) fn missing_features() -> Vec<&'static str> {
    SimulatedCpu::get().feature_names(false)
}
