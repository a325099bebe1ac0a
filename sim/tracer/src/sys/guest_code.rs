//! Machine code that is mapped into guests. It never runs in this process.
//!
//! Its data is at [`DATA_OFFSET`](super::clock_page::DATA_OFFSET) from its start: the monotonic time
//! (ns), the remaining clock reads, the realtime offset (ns), and the remaining socket reads and
//! polls of the fast path. The step of each clock read follows at offset 64, indexed by the number of
//! reads that remain after it. The code never changes, so instruction caches need no maintenance.

use super::arch::vdso_functions;

/// Returns the code: the replacements for the vDSO functions, and the routines below.
pub fn guest_code() -> &'static [u8] {
    let length = offset_of_label(&raw const squall_guest_code_end) as usize;
    // SAFETY: the labels delimit one block of read-only code.
    unsafe { std::slice::from_raw_parts(&raw const squall_guest_code, length) }
}

/// Returns the offset of a syscall instruction.
pub fn syscall_offset() -> u64 {
    offset_of_label(&raw const squall_guest_syscall)
}

/// Returns the offset of code that calls mprotect(2) for each argument triple in an array, and then
/// traps. It expects the array's address and length as the fourth and fifth syscall argument.
pub fn mprotect_loop_offset() -> u64 {
    offset_of_label(&raw const squall_guest_mprotect_loop)
}

/// Returns the vDSO functions to patch, as (offset in the vDSO, offset in [`guest_code`]).
pub fn find_vdso_patches() -> Vec<(u64, u64)> {
    // SAFETY: the names are static, and the kernel maps the same vDSO into every process.
    unsafe {
        let vdso = libc::dlopen(c"linux-vdso.so.1".as_ptr(), libc::RTLD_LAZY | libc::RTLD_NOLOAD);
        let base = libc::getauxval(libc::AT_SYSINFO_EHDR);
        let patches = vdso_functions().into_iter().filter_map(|(name, code)| {
            let address = libc::dlsym(vdso, name.as_ptr()) as u64;
            (!vdso.is_null() && address != 0).then(|| (address - base, offset_of_label(code)))
        });
        patches.collect()
    }
}

pub(super) fn offset_of_label(label: *const u8) -> u64 {
    (label.addr() - (&raw const squall_guest_code).addr()) as u64
}

unsafe extern "C" {
    static squall_guest_code: u8;
    static squall_guest_syscall: u8;
    static squall_guest_mprotect_loop: u8;
    static squall_guest_code_end: u8;
}
