//! The registers of a stopped x86-64 thread, and its syscall convention.

use std::io;

use crate::sys::ptrace::exchange;
use crate::tracee::Syscall;

/// `struct user_regs_struct`.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
#[repr(C)]
#[rustfmt::skip]
pub struct Registers {
    pub r15: u64, pub r14: u64, pub r13: u64, pub r12: u64, pub rbp: u64, pub rbx: u64,
    pub r11: u64, pub r10: u64, pub r9: u64, pub r8: u64, pub rax: u64, pub rcx: u64,
    pub rdx: u64, pub rsi: u64, pub rdi: u64, pub orig_rax: u64, pub rip: u64, pub cs: u64,
    pub eflags: u64, pub rsp: u64, pub ss: u64, pub bases_and_segments: [u64; 6],
}

pub fn registers(thread: i32) -> io::Result<Registers> {
    const { assert!(size_of::<Registers>() == size_of::<libc::user_regs_struct>()) };
    // SAFETY: the request writes a `user_regs_struct`.
    unsafe { exchange(libc::PTRACE_GETREGS, thread, 0, Registers::default()) }
}

pub fn set_registers(thread: i32, registers: &Registers) {
    // SAFETY: the request reads a `user_regs_struct`.
    let _ = unsafe { exchange(libc::PTRACE_SETREGS, thread, 0, *registers) };
}

/// Returns the raw floating-point registers, or zeros if the request fails.
pub fn fp_registers(thread: i32) -> [u64; size_of::<libc::user_fpregs_struct>() / 8] {
    // SAFETY: the request writes a `user_fpregs_struct`.
    unsafe { exchange(libc::PTRACE_GETFPREGS, thread, 0, [0; _]) }.unwrap_or([0; _])
}

/// Returns the registers at the entry of the syscall in which a thread was interrupted, and that
/// syscall's result.
pub fn interrupted_syscall(thread: i32) -> Option<(Registers, i64)> {
    registers(thread).ok().filter(Registers::is_in_syscall).map(|at| (at, at.result()))
}

impl Registers {
    pub fn pc(&self) -> u64 {
        self.rip
    }

    pub fn sp(&self) -> u64 {
        self.rsp
    }

    pub(crate) fn for_unwinding(&self) -> framehop::UnwindRegsNative {
        framehop::UnwindRegsNative::new(self.rip, self.rsp, self.rbp)
    }

    /// Returns the syscall at whose entry the thread is stopped.
    pub fn syscall(&self) -> Syscall {
        let args = [self.rdi, self.rsi, self.rdx, self.r10, self.r8, self.r9];
        Syscall { number: self.orig_rax as i64, args }
    }

    /// Returns the result of the syscall at whose exit the thread is stopped.
    pub fn result(&self) -> i64 {
        self.rax as i64
    }

    pub fn is_in_syscall(&self) -> bool {
        self.orig_rax as i64 >= 0
    }

    /// Returns true at a syscall-entry stop, and false at a syscall-exit stop.
    pub fn is_at_entry(&self) -> bool {
        self.result() == -i64::from(libc::ENOSYS)
    }

    /// Returns true if the thread continues correctly after injected code.
    pub fn can_run_injected_code(&self) -> bool {
        true
    }

    /// Replaces the syscall at whose entry the thread is stopped.
    pub fn with_syscall(mut self, call: Syscall) -> Self {
        [self.rdi, self.rsi, self.rdx, self.r10, self.r8, self.r9] = call.args;
        Self { orig_rax: call.number as u64, ..self }
    }

    pub fn with_result(self, value: i64) -> Self {
        Self { rax: value as u64, ..self }
    }

    /// Makes the kernel neither execute nor restart the current syscall.
    pub fn without_syscall(self) -> Self {
        Self { orig_rax: u64::MAX, ..self }
    }

    /// Makes the thread continue at `pc`, with the registers that a syscall instruction needs.
    pub fn before_syscall(self, pc: u64, call: Syscall) -> Self {
        Self { rip: pc, rax: call.number as u64, ..self.with_syscall(call).without_syscall() }
    }

    /// Returns the registers that a loop can use as counters.
    #[rustfmt::skip]
    pub fn general_mut(&mut self) -> [&mut u64; 15] {
        let Self { rax, rbx, rcx, rdx, rsi, rdi, rbp, r8, r9, r10, r11, r12, r13, r14, r15, .. } = self;
        [rax, rbx, rcx, rdx, rsi, rdi, rbp, r8, r9, r10, r11, r12, r13, r14, r15]
    }

    /// Returns the registers as an array, for comparison.
    pub fn words(&self) -> [u64; size_of::<Self>() / 8] {
        // SAFETY: the struct consists only of `u64` fields.
        unsafe { std::mem::transmute(*self) }
    }
}
