//! Decodes the arm64 instructions that matter for the analysis of spin loops. For the encodings,
//! see the Arm Architecture Reference Manual, "A64 instruction set encoding".

use crate::sys::arch::SYSCALL_INSTRUCTION;
use crate::sys::arch::native::instruction_at;
use crate::tracee::Registers;

/// Single steps after which an interrupted thread's registers are as in other iterations of its
/// loop. An interrupt makes the next store-exclusive fail, so the thread retries it.
pub(crate) const SETTLING_STEPS: usize = 32;

/// Returns true if single-stepping the next instruction has no side effects.
pub(crate) fn can_single_step(tid: i32, regs: &Registers) -> bool {
    instruction_at(tid, regs.pc).to_le_bytes() != SYSCALL_INSTRUCTION
}

/// Combines the registers that the next instruction tests or compares, or returns 0. The flags
/// are insufficient: they do not change until a counter reaches its bound.
pub(crate) fn branch_inputs(tid: i32, regs: &Registers) -> u64 {
    tested_registers(instruction_at(tid, regs.pc), regs)
}

fn tested_registers(instruction: u32, regs: &Registers) -> u64 {
    let [target, first, second] = [0, 5, 16].map(|shift| regs.operand(instruction >> shift));
    let both = first ^ second.rotate_left(32);
    // Bit 31 selects the operand size.
    match instruction >> 24 & 0x7f {
        0x34..=0x37 => target,                       // `cbz`, `cbnz`, `tbz` and `tbnz`
        0x31 | 0x71 => first,                        // `adds` and `subs`, immediate
        0x72 if instruction >> 23 & 1 == 0 => first, // `ands`, immediate
        0x3a | 0x7a if instruction >> 11 & 1 == 1 => first, // `ccmn` and `ccmp`, immediate
        0x2b | 0x6b | 0x6a | 0x3a | 0x7a => both,    // the forms with two registers
        _ => 0,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn comparisons_and_tests_depend_only_on_their_operands() {
        let inputs = |instruction| {
            let depends_on = |number: &u32| {
                let mut regs = Registers::default();
                regs.set_operand(*number, 1);
                tested_registers(instruction, &regs) != 0
            };
            Vec::from_iter((0..31).filter(depends_on))
        };
        assert_eq!(inputs(0xeb02_003f), [1, 2], "cmp x1, x2");
        assert_eq!(inputs(0x7100_1c7f), [3], "cmp w3, #7");
        assert_eq!(inputs(0xf240_009f), [4], "tst x4, #1");
        assert_eq!(inputs(0xfa43_08a0), [5], "ccmp x5, #3, #0, eq");
        assert_eq!(inputs(0xb500_0046), [6], "cbnz x6");
        assert_eq!(inputs(0x9100_0421), [0_u32; 0], "add x1, x1, #1");
        assert_eq!(inputs(0xf280_0021), [0_u32; 0], "movk x1, #1");
    }
}
