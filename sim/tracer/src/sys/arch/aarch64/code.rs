//! The arm64 machine code that is copied into guests.

use std::ffi::CStr;

/// `svc #0`.
pub const SYSCALL_INSTRUCTION: [u8; 4] = 0xd400_0001_u32.to_le_bytes();

/// Returns code that replaces the start of a function with a jump to `target`. Only bits 0 to 15
/// and 32 to 47 of `target` may be set.
pub fn jump_to(target: u64) -> Vec<u8> {
    assert_eq!(target & !0xffff_0000_ffff, 0);
    let immediate = |shift: u32| u32::from((target >> shift) as u16) << 5;
    let code = [
        0xd503_245f,                 // bti c
        0xd2c0_0010 | immediate(32), // movz x16, #high, lsl 32
        0xf280_0010 | immediate(0),  // movk x16, #low
        0xd61f_0200,                 // br x16
    ];
    code.map(u32::to_le_bytes).concat()
}

/// Returns the names of the vDSO functions to patch, each with its replacement.
pub(crate) fn vdso_functions() -> Vec<(&'static CStr, *const u8)> {
    vec![
        (c"__kernel_clock_gettime", &raw const squall_guest_clock_gettime),
        (c"__kernel_clock_getres", &raw const squall_guest_clock_getres),
        (c"__kernel_gettimeofday", &raw const squall_guest_gettimeofday),
        (c"__kernel_getrandom", &raw const squall_guest_getrandom),
    ]
}

unsafe extern "C" {
    static squall_guest_clock_gettime: u8;
    static squall_guest_clock_getres: u8;
    static squall_guest_gettimeofday: u8;
    static squall_guest_getrandom: u8;
}

core::arch::global_asm!(include_str!("guest_code.s"));
