//! An assembler for seccomp(2) programs.
//!
//! Classic BPF jumps only forward. A program is therefore built from its last instruction to its
//! first, so that the target of each jump is already known.

/// An instruction, identified by the number of instructions that follow it.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Label(usize);

/// The instructions of a program as `struct sock_filter`, in reverse order.
#[derive(Default)]
pub(super) struct BpfBuilder(Vec<[u8; 8]>);

/// The longest conditional jump, less one for a trampoline to its other target.
const JUMP_MAX: usize = 254;

impl BpfBuilder {
    /// Returns an instruction that ends the program with `action`. Reuses one that is in range.
    pub(super) fn ret(&mut self, action: u32) -> Label {
        let instruction = encode(libc::BPF_RET, action, 0, 0);
        let mut recent = self.0.iter().enumerate().rev().take(JUMP_MAX / 2);
        let existing = recent.find(|(_, it)| **it == instruction).map(|(index, _)| Label(index));
        existing.unwrap_or_else(|| self.prepend(instruction))
    }

    /// Prepends a load of the word at this offset in `struct seccomp_data`.
    pub(super) fn load(&mut self, offset: usize) -> Label {
        self.prepend(encode(libc::BPF_LD | libc::BPF_W | libc::BPF_ABS, offset as u32, 0, 0))
    }

    /// Prepends a bitwise AND of the accumulator with `mask`.
    pub(super) fn and(&mut self, mask: u32) -> Label {
        self.prepend(encode(libc::BPF_ALU | libc::BPF_AND, mask, 0, 0))
    }

    /// Prepends a comparison of the accumulator with `value`, such as `BPF_JEQ`.
    pub(super) fn branch(&mut self, test: u32, value: u32, yes: Label, no: Label) -> Label {
        let targets = [yes, no].map(|target| match self.distance(target) {
            ..JUMP_MAX => target,
            far => self.prepend(encode(libc::BPF_JMP | libc::BPF_JA, far as u32, 0, 0)),
        });
        let [yes, no] = targets.map(|target| self.distance(target) as u8);
        self.prepend(encode(libc::BPF_JMP | test, value, yes, no))
    }

    /// Returns the program. It starts at the instruction that was prepended last.
    pub(super) fn finish(self) -> Vec<u8> {
        self.0.into_iter().rev().flatten().collect()
    }

    fn distance(&self, target: Label) -> usize {
        self.0.len() - 1 - target.0
    }

    fn prepend(&mut self, instruction: [u8; 8]) -> Label {
        self.0.push(instruction);
        Label(self.0.len() - 1)
    }
}

fn encode(code: u32, value: u32, if_true: u8, if_false: u8) -> [u8; 8] {
    let [low, high] = (code as u16).to_ne_bytes();
    let [a, b, c, d] = value.to_ne_bytes();
    [low, high, if_true, if_false, a, b, c, d]
}
