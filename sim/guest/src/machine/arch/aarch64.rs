//! The simulated arm64 CPU: one ARMv8.2 core without RNDR, SVE, pointer authentication or MTE.
//!
//! Programs detect features through the auxiliary vector. It lacks `HWCAP_CPUID`, so they do not
//! read the real ID registers, which cannot be trapped.

use std::sync::LazyLock;

use libc::{AT_HWCAP, AT_HWCAP2, AT_MINSIGSTKSZ};

const AT_HWCAP3: u64 = 29;
const AT_HWCAP4: u64 = 30;
/// `MINSIGSTKSZ`. A signal frame is larger only if the thread uses SVE or SME.
const SIGNAL_FRAME_BYTES: u64 = 5_120;

/// The features that Apple M1, Neoverse N1 and their successors share, by bit number in `AT_HWCAP`
/// and name in /proc/cpuinfo.
#[rustfmt::skip]
const FEATURES: [(u32, &str); 11] = [
    (0, "fp"), (1, "asimd"), (3, "aes"), (4, "pmull"), (5, "sha1"), (6, "sha2"), (7, "crc32"),
    (8, "atomics"), (9, "fphp"), (10, "asimdhp"), (12, "asimdrdm"),
];

/// Returns the simulated value of an entry of the auxiliary vector, if it depends on the CPU.
pub(crate) fn auxv_value(key: u64) -> Option<u64> {
    match key {
        AT_HWCAP => Some(features(true).map(|(bit, _)| 1 << bit).sum()),
        AT_HWCAP2 | AT_HWCAP3 | AT_HWCAP4 => Some(0),
        AT_MINSIGSTKSZ => Some(SIGNAL_FRAME_BYTES),
        _ => None,
    }
}

/// Returns /proc/cpuinfo. Implementer 0 is reserved for software.
pub(crate) fn cpuinfo() -> String {
    format!(
        "processor\t: 0\nBogoMIPS\t: 2000.00\nFeatures\t: {}\nCPU implementer\t: 0x00\n\
         CPU architecture: 8\nCPU variant\t: 0x0\nCPU part\t: 0x000\nCPU revision\t: 0\n\n",
        Vec::from_iter(features(true).map(|(_, name)| name)).join(" ")
    )
}

/// Returns the features of the simulated CPU that the real one lacks.
pub(crate) fn missing_features() -> Vec<&'static str> {
    features(false).map(|(_, name)| name).collect()
}

/// Returns the entries of [`FEATURES`] that the real CPU has, or those that it lacks.
fn features(is_present: bool) -> impl Iterator<Item = (u32, &'static str)> {
    static REAL: LazyLock<u64> = LazyLock::new(real_hwcap); // process-wide: depends only on the hardware
    FEATURES.into_iter().filter(move |(bit, _)| (*REAL >> bit & 1 == 1) == is_present)
}

fn real_hwcap() -> u64 {
    const MANDATORY: u64 = 0b11; // `fp` and `asimd`
    let auxv = std::fs::read("/proc/self/auxv").unwrap_or_default();
    let words = Vec::from_iter(auxv.as_chunks().0.iter().map(|word| u64::from_le_bytes(*word)));
    let entry = words.as_chunks().0.iter().find(|[key, _]| *key == AT_HWCAP);
    entry.map_or(MANDATORY, |[_, value]| *value)
}
