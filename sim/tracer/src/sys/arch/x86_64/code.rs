//! The x86-64 machine code that is copied into guests.

use std::ffi::CStr;

use crate::sys::guest_code::offset_of_label;

pub const SYSCALL_INSTRUCTION: [u8; 2] = [0x0f, 0x05];

/// Returns code that replaces the start of a function with a jump to `target`.
pub fn jump_to(target: u64) -> Vec<u8> {
    // movabs r11, target; jmp r11
    [&[0x49, 0xbb], &target.to_le_bytes()[..], &[0x41, 0xff, 0xe3, 0xcc, 0xcc, 0xcc]].concat()
}

/// Returns the offset of `fast_syscall.s` in the guest code.
pub fn fast_syscall_offset() -> u64 {
    offset_of_label(&raw const squall_guest_fast_syscall)
}

/// Returns the names of the vDSO functions to patch, each with its replacement.
pub(crate) fn vdso_functions() -> Vec<(&'static CStr, *const u8)> {
    vec![
        (c"__vdso_clock_gettime", &raw const squall_guest_clock_gettime),
        (c"__vdso_clock_getres", &raw const squall_guest_clock_getres),
        (c"__vdso_gettimeofday", &raw const squall_guest_gettimeofday),
        (c"__vdso_time", &raw const squall_guest_time),
        (c"__vdso_getcpu", &raw const squall_guest_getcpu),
        (c"__vdso_getrandom", &raw const squall_guest_getrandom),
    ]
}

unsafe extern "C" {
    static squall_guest_clock_gettime: u8;
    static squall_guest_clock_getres: u8;
    static squall_guest_gettimeofday: u8;
    static squall_guest_time: u8;
    static squall_guest_getcpu: u8;
    static squall_guest_getrandom: u8;
    static squall_guest_fast_syscall: u8;
}

core::arch::global_asm!(
    include_str!("guest_code.s"),
    include_str!("fast_syscall.s"),
    "squall_guest_code_end:"
);
