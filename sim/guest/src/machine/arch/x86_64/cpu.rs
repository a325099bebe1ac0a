//! The simulated CPU: one x86-64-v3 core without RDRAND, RDSEED, RTM or AVX-512.
//!
//! It identifies as AMD Zen, because glibc probes Intel caches with hundreds of `cpuid`
//! instructions, each of which would be a ptrace stop. For the leaves, see the AMD64 Architecture
//! Programmer's Manual, volume 3, appendix E.

use std::arch::x86_64::__cpuid_count;
use std::sync::LazyLock;

const VENDOR: &str = "AuthenticAMD";
const MODEL_NAME: &str = "Squall x86-64-v3";
/// Size of an XSAVE area with every known component, including AMX. `xsave` writes the components
/// of the real CPU, so a smaller size could overflow a guest's buffer.
const XSAVE_BYTES: u32 = 11_008;
/// Size of a signal frame with such an XSAVE area.
const SIGNAL_FRAME_BYTES: u64 = 11_952;
const EXTENDED: u32 = 0x8000_0000;

/// A register of feature bits: leaf, subleaf, and index in `[eax, ebx, ecx, edx]`.
type FeatureRegister = (u32, u32, usize);

/// The features of the simulated CPU, by bit number and name in /proc/cpuinfo.
#[rustfmt::skip]
const FEATURES: [(FeatureRegister, &[(u32, &str)]); 6] = [
    ((1, 0, 3), &[
        (0, "fpu"), (4, "tsc"), (8, "cx8"), (15, "cmov"), (19, "clflush"), (23, "mmx"), (24, "fxsr"), (25, "sse"),
        (26, "sse2"),
    ]),
    ((EXTENDED + 1, 0, 3), &[(11, "syscall"), (20, "nx"), (27, "rdtscp"), (29, "lm")]),
    ((1, 0, 2), &[
        (0, "pni"), (1, "pclmulqdq"), (9, "ssse3"), (12, "fma"), (13, "cx16"), (19, "sse4_1"), (20, "sse4_2"),
        (22, "movbe"), (23, "popcnt"), (25, "aes"), (26, "xsave"), (27, "osxsave"), (28, "avx"), (29, "f16c"),
    ]),
    ((EXTENDED + 1, 0, 2), &[(0, "lahf_lm"), (5, "abm"), (8, "3dnowprefetch")]),
    ((7, 0, 1), &[(3, "bmi1"), (5, "avx2"), (8, "bmi2"), (19, "adx")]),
    ((0xd, 1, 0), &[(1, "xsavec")]),
];

/// The simulated CPU, restricted to the features that the real one has.
pub(crate) struct SimulatedCpu {
    /// The value of each register in `FEATURES`.
    features: [u32; FEATURES.len()],
    xsave_bytes: u32,
}

impl SimulatedCpu {
    /// Returns the CPU that guests observe on this machine.
    pub(crate) fn get() -> &'static Self {
        static CPU: LazyLock<SimulatedCpu> = LazyLock::new(|| SimulatedCpu::new(real_cpuid)); // process-wide: depends only on the hardware
        &CPU
    }

    /// Returns `[eax, ebx, ecx, edx]` after a `cpuid` instruction.
    pub(crate) fn cpuid(&self, leaf: u32, subleaf: u32) -> [u32; 4] {
        let [ebx, edx, ecx, _] = text_registers(VENDOR, 0);
        let mut registers = match (leaf, subleaf) {
            (0, _) => [0xd, ebx, ecx, edx],
            // Family 23, model 1, stepping 2. APIC id 0, one thread, 64-byte cache lines.
            (1, _) | (0x8000_0001, _) => [0x0080_0f12, u32::from(leaf == 1) * 0x0001_0800, 0, 0],
            (0xd, 0) => [0b111, self.xsave_bytes, self.xsave_bytes, 0],
            (0xd, 1) => [0, self.xsave_bytes, 0, 0],
            // Size and offset of AVX, MPX, AVX-512 and APX state. glibc adds up these sizes for
            // `xsavec`, which saves whichever of them the real CPU has.
            (0xd, 2) => [256, 576, 0, 0],
            (0xd, 3) => [64, 960, 0, 0],
            (0xd, 4) => [64, 1_024, 0, 0],
            (0xd, 5) => [64, 1_088, 0, 0],
            (0xd, 6) => [512, 1_152, 0, 0],
            (0xd, 7) => [1_024, 1_664, 0, 0],
            (0xd, 19) => [128, 960, 0, 0],
            (EXTENDED, _) => [0x8000_001e, ebx, ecx, edx],
            (0x8000_0002..=0x8000_0004, _) => text_registers(MODEL_NAME, leaf - 0x8000_0002),
            // 32 KiB of L1 data and instruction cache, 512 KiB of L2, and 8 MiB of L3.
            (0x8000_0005, _) => [0, 0, 0x2008_0140, 0x2008_0140],
            (0x8000_0006, _) => [0, 0, 0x0200_6140, 0x0040_8140],
            (0x8000_001d, 0) => [0x121, 0x01c0_003f, 63, 0],
            (0x8000_001d, 1) => [0x122, 0x01c0_003f, 63, 0],
            (0x8000_001d, 2) => [0x143, 0x01c0_003f, 1_023, 0],
            (0x8000_001d, 3) => [0x163, 0x03c0_003f, 8_191, 0],
            (0x8000_0008, _) => [0x3030, 0, 0, 0], // 48-bit addresses, one core
            _ => [0; 4],
        };
        let subleaf = if matches!(leaf, 7 | 0xd) { subleaf } else { 0 };
        for (((feature_leaf, feature_subleaf, index), _), bits) in
            FEATURES.iter().zip(self.features)
        {
            if (*feature_leaf, *feature_subleaf) == (leaf, subleaf) {
                registers[*index] = bits;
            }
        }
        registers
    }

    /// Returns the `AT_MINSIGSTKSZ` entry of the auxiliary vector.
    pub(crate) fn min_signal_stack_bytes(&self) -> u64 {
        SIGNAL_FRAME_BYTES + u64::from(self.xsave_bytes - XSAVE_BYTES)
    }

    /// Returns /proc/cpuinfo.
    pub(crate) fn cpuinfo(&self) -> String {
        format!(
            "processor\t: 0\nvendor_id\t: {VENDOR}\ncpu family\t: 23\nmodel\t\t: 1\nmodel name\t: {MODEL_NAME}\n\
             stepping\t: 2\ncpu MHz\t\t: 1000.000\ncache size\t: 512 KB\nphysical id\t: 0\nsiblings\t: 1\n\
             core id\t\t: 0\ncpu cores\t: 1\napicid\t\t: 0\nfpu\t\t: yes\ncpuid level\t: 13\nflags\t\t: {}\n\
             bogomips\t: 2000.00\nclflush size\t: 64\ncache_alignment\t: 64\n\
             address sizes\t: 48 bits physical, 48 bits virtual\n\n",
            self.feature_names(true).join(" ")
        )
    }

    fn new(real: impl Fn(u32, u32) -> [u32; 4]) -> Self {
        let features = FEATURES.map(|((leaf, subleaf, index), bits)| {
            bits.iter().fold(0, |all, (bit, _)| all | 1 << bit) & real(leaf, subleaf)[index]
        });
        Self { features, xsave_bytes: XSAVE_BYTES.max(real(0xd, 0)[1]) }
    }

    /// Returns the features that the real CPU has, or those that it lacks.
    pub(super) fn feature_names(&self, is_present: bool) -> Vec<&'static str> {
        let registers = FEATURES.iter().zip(self.features);
        let features = registers.flat_map(|((_, bits), value)| {
            bits.iter().filter(move |(bit, _)| (value >> bit & 1 == 1) == is_present)
        });
        features.map(|(_, name)| *name).collect()
    }
}

/// Returns the real CPU's XSAVE components and area size. They cannot be hidden, because `xgetbv`
/// does not trap and the kernel lays out signal frames.
pub(crate) fn real_xsave_layout() -> String {
    let [components, bytes, ..] = real_cpuid(0xd, 0);
    format!("components {components:#x}, {bytes} bytes")
}

/// Executes `cpuid` on the real CPU. Returns zeros for a leaf that it does not have.
fn real_cpuid(leaf: u32, subleaf: u32) -> [u32; 4] {
    if leaf > __cpuid_count(leaf & EXTENDED, 0).eax {
        return [0; 4];
    }
    let result = __cpuid_count(leaf, subleaf);
    [result.eax, result.ebx, result.ecx, result.edx]
}

/// Returns the 16 bytes of `text` at this index, padded with NUL.
fn text_registers(text: &str, index: u32) -> [u32; 4] {
    let mut bytes = text.bytes().skip(16 * index as usize);
    std::array::from_fn(|_| u32::from_le_bytes(std::array::from_fn(|_| bytes.next().unwrap_or(0))))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn features_that_the_real_cpu_lacks_are_masked_and_listed() {
        const AVX2: u32 = 1 << 5;
        let cpu = SimulatedCpu::new(|leaf, _| match leaf {
            7 => [!AVX2; 4],
            0xd => [u32::MAX, 832, 0, 0],
            _ => [u32::MAX; 4],
        });
        assert_eq!(cpu.feature_names(false), ["avx2"]);
        assert_eq!(cpu.cpuid(7, 0), [0, 0x0008_0108, 0, 0]);
        assert!(cpu.cpuinfo().contains(" bmi1 bmi2 "));
    }

    #[test]
    fn xsave_area_is_never_smaller_than_the_real_one() {
        let size = |real| SimulatedCpu::new(|_, _| [0, real, 0, 0]).cpuid(0xd, 0)[1];
        assert_eq!([832, 11_008, 20_000].map(size), [11_008, 11_008, 20_000]);
    }
}
