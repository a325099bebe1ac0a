//! The arm64 implementation.

pub(super) mod access;
pub(super) mod branch;
pub(super) mod cpu;
pub(super) mod store;

use squall_host::Diagnostic;

use crate::fingerprint::cpuinfo_fields;
use crate::proc;
use crate::sys::arch::native::can_trap_counter;

/// arm64 has no fast path: every read and poll makes a ptrace stop.
pub(super) mod fast_path {
    pub(crate) const HAS_FAST_PATH: bool = false;

    pub(crate) fn patch_syscall_site(_tid: i32, _site: u64, _number: u32) -> Option<()> {
        None
    }
}

/// The syscall ABI, as seccomp reports it (linux/audit.h).
pub(crate) const AUDIT_ARCH: u32 = 0xc000_00b7;
/// No other ABI shares [`AUDIT_ARCH`].
pub(crate) const SYSCALL_NUMBERS_END: u32 = 1 << 31;
/// The index of this architecture in the numbers of a syscall table row.
pub(crate) const SYSCALL_TABLE_COLUMN: usize = 1;
/// The index of the `child_tid` argument of clone(2).
pub(crate) const CLONE_CHILD_TID_ARG: usize = 4;
pub(crate) const ELF_MACHINE: u16 = libc::EM_AARCH64;
/// An address that programs leave unused: above the JVM's heap, below Go's, and valid with 39-bit
/// virtual addresses.
pub(crate) const GUEST_CODE_ADDRESS: u64 = 0x30_0000_0000;

/// `Shared_Dirty` of every mapping in /proc/PID/smaps. On arm64, Redis tests for a kernel bug at
/// startup, and exits if this is 0 after a `fork`.
pub(crate) const SHARED_DIRTY_KIB: u32 = 4;

/// Fails if the kernel lacks a feature that guests need on this architecture.
pub(crate) fn check_kernel() -> Result<(), Diagnostic> {
    if can_trap_counter() {
        return Ok(());
    }
    let release = proc::read("sys/kernel/osrelease").unwrap_or_default();
    let message = format!(
        "images and installed programs need Linux 6.12 or later on arm64: this kernel ({}) cannot \
         trap reads of the CPU's counter",
        release.trim()
    );
    Err(Diagnostic::new(message).help("update the kernel, or Docker Desktop on macOS"))
}

/// Returns the properties of the real CPU that guests can observe. Its ID and cache type registers
/// cannot be trapped.
pub(crate) fn cpu_fingerprint() -> Vec<(&'static str, String)> {
    let model = cpuinfo_fields(&["CPU implementer", "CPU part", "CPU variant", "CPU revision"]);
    vec![("CPU model", model), ("CPU features", cpuinfo_fields(&["Features"]))]
}
