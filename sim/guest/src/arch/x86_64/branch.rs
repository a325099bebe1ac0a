//! Decodes the x86-64 instructions that matter for the analysis of spin loops.

use crate::sys::arch::SYSCALL_INSTRUCTION;
use crate::tracee::{self, Registers};

/// Single steps after which an interrupted thread's registers are as in other iterations of its
/// loop. An interrupted thread has different flags.
pub(crate) const SETTLING_STEPS: usize = 1;

/// The carry, parity, auxiliary carry, zero, sign and overflow flags.
pub(super) const STATUS_FLAGS: u64 = 0x8d5;

/// Returns true if single-stepping the next instruction has no side effects.
pub(crate) fn can_single_step(tid: i32, regs: &Registers) -> bool {
    const PUSH_FLAGS: u8 = 0x9c; // `pushf` would expose the trap flag
    let next = tracee::read(tid, regs.rip, SYSCALL_INSTRUCTION.len());
    next != SYSCALL_INSTRUCTION && next.first() != Some(&PUSH_FLAGS)
}

/// Returns the flags or the count that the next instruction tests, or 0. Comparing a counter with a
/// bound changes at least the parity flag or the auxiliary carry flag between iterations.
pub(crate) fn branch_inputs(tid: i32, regs: &Registers) -> u64 {
    let code = tracee::read(tid, regs.rip, 8);
    let is_prefix = |byte: &&u8| matches!(byte, 0x2e | 0x3e | 0x40..=0x4f | 0x66 | 0xf2 | 0xf3);
    let (prefixes, opcode) = code.split_at(code.iter().take_while(is_prefix).count());
    match opcode {
        // `adc`, `sbb`, `jcc`, `cmovcc` and `setcc`.
        [0x10..=0x1d | 0x70..=0x7f, ..] | [0x0f, 0x40..=0x4f | 0x80..=0x9f, ..] => {
            regs.eflags & STATUS_FLAGS
        }
        [0x80..=0x83, mod_rm, ..] if matches!(mod_rm >> 3 & 7, 2 | 3) => regs.eflags & STATUS_FLAGS,
        // `loop` and repeated string instructions.
        [0xe0..=0xe3, ..] => regs.rcx,
        [0xa4..=0xaf, ..] if prefixes.iter().any(|prefix| *prefix >= 0xf2) => regs.rcx,
        _ => 0,
    }
}
