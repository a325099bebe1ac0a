//! The x86-64 implementation.

pub(super) mod access;
pub(super) mod branch;
pub(super) mod cpu;
pub(super) mod fast_path;
pub(super) mod store;

use squall_host::Diagnostic;

use crate::fingerprint::cpuinfo_fields;
use crate::machine::arch::native::cpu::real_xsave_layout;
use crate::sys::arch::native::has_cpuid_faulting;

/// The syscall ABI, as seccomp reports it (linux/audit.h).
pub(crate) const AUDIT_ARCH: u32 = 0xc000_003e;
/// Higher syscall numbers belong to the x32 ABI.
pub(crate) const SYSCALL_NUMBERS_END: u32 = 0x4000_0000;
/// The index of this architecture in the numbers of a syscall table row.
pub(crate) const SYSCALL_TABLE_COLUMN: usize = 0;
/// The index of the `child_tid` argument of clone(2).
pub(crate) const CLONE_CHILD_TID_ARG: usize = 3;
pub(crate) const ELF_MACHINE: u16 = libc::EM_X86_64;
/// An address that programs leave unused.
pub(crate) const GUEST_CODE_ADDRESS: u64 = 0x1000_0000_0000;

/// `Shared_Dirty` of every mapping in /proc/PID/smaps.
pub(crate) const SHARED_DIRTY_KIB: u32 = 0;

/// Fails if the kernel lacks a feature that guests need on this architecture.
pub(crate) fn check_kernel() -> Result<(), Diagnostic> {
    Ok(())
}

/// Returns the properties of the real CPU that guests can observe.
pub(crate) fn cpu_fingerprint() -> Vec<(&'static str, String)> {
    let mut properties = vec![("CPU xsave layout", real_xsave_layout())];
    if !has_cpuid_faulting() {
        // Generated code is not patched, so it reads the real values.
        let model = cpuinfo_fields(&["model name", "cpu family", "model\t", "stepping"]);
        properties.extend([("CPU model", model), ("CPU features", cpuinfo_fields(&["flags"]))]);
    }
    properties
}
