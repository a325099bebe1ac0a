//! Emulates the system registers that would expose real time: the virtual counter and its
//! frequency. The auxiliary vector hides the real CPU's features.

use std::fs::File;
use std::ops::Range;

use crate::clock::{S, inject_from_scratch};
use crate::sys::arch::native::{disable_pointer_authentication, instruction_at};
use crate::tracee;

// The encodings of `mrs x0, REGISTER`.
const CNTFRQ_EL0: u32 = 0xd53b_e000;
const CNTVCT_EL0: u32 = 0xd53b_e040;
const CNTVCTSS_EL0: u32 = 0xd53b_e0c0;

/// Hides the real CPU from a process that has just called `execve`, which clears the counter trap
/// and generates new keys. Returns false if that fails.
pub(crate) fn set_up_cpu(pid: i32, _interpreter: u64) -> bool {
    disable_pointer_authentication(pid);
    let args = [libc::PR_SET_TSC as u64, libc::PR_TSC_SIGSEGV as u64];
    inject_from_scratch(pid, libc::SYS_prctl, args, &[]).is_some()
}

/// Returns false: no instruction needs a patch.
pub(crate) fn patches_code() -> bool {
    false
}

pub(crate) fn patch_code(_tid: i32, _file: &File, _addresses: Range<u64>, _offset: u64) {}

/// Emulates the instruction that raised SIGSEGV. Returns false if the signal has another cause.
pub(crate) fn emulate_instruction(tid: i32, read_counter: impl FnOnce() -> u64) -> bool {
    let Ok(mut regs) = tracee::registers(tid) else { return false };
    let instruction = instruction_at(tid, regs.pc);
    let value = match instruction & !31 {
        CNTFRQ_EL0 => S,
        CNTVCT_EL0 | CNTVCTSS_EL0 => read_counter(),
        _ => return false,
    };
    regs.set_operand(instruction, value);
    regs.pc += 4;
    tracee::set_registers(tid, &regs);
    true
}
