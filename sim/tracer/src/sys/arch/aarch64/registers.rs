//! The registers of a stopped arm64 thread, and its syscall convention.
//!
//! The kernel's interface differs from x86-64 in three ways:
//!
//! - The number of the current syscall is a separate register set.
//! - The result overwrites the first argument in `x0`.
//! - At syscall-entry and syscall-exit stops, `x7` is hidden and cannot be changed.

use std::io;
use std::ops::RangeInclusive;

use super::code::SYSCALL_INSTRUCTION;
use crate::sys::ptrace::{exchange, ptrace, set_signal_info, signal_info};
use crate::tracee::{self, Syscall};

const NT_PRSTATUS: usize = 1;
const NT_PRFPREG: usize = 2;
const NT_ARM_SYSTEM_CALL: usize = 0x404;

/// The values of `op` in `struct ptrace_syscall_info` at syscall-entry and syscall-exit stops.
const ENTRY_STOP: u8 = 1;
const EXIT_STOP: u8 = 2;
/// The `si_code` of a seccomp stop.
const SECCOMP_STOP_CODE: u64 = (libc::SIGTRAP | libc::PTRACE_EVENT_SECCOMP << 8) as u64;

const NO_SYSCALL: i32 = -1;
const ERESTARTSYS: i64 = 512;
/// The kernel-internal results of a syscall that may be restarted (linux/errno.h).
const RESTART_RESULTS: RangeInclusive<i64> = -516..=-ERESTARTSYS;

#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub struct Registers {
    /// `x0` to `x30`.
    pub x: [u64; 31],
    pub sp: u64,
    pub pc: u64,
    pub pstate: u64,
    /// The number of the syscall that the kernel is executing.
    number: i32,
    /// The kind of ptrace stop at which the registers were read.
    stop: u8,
}

pub fn registers(thread: i32) -> io::Result<Registers> {
    let [x @ .., sp, pc, pstate] = register_set::<34>(thread, NT_PRSTATUS)?;
    let [number] = register_set(thread, NT_ARM_SYSTEM_CALL)?;
    // SAFETY: the request writes at most the given number of bytes.
    let stop = unsafe { exchange(libc::PTRACE_GET_SYSCALL_INFO, thread, 1, 0_u8) }?;
    Ok(Registers { x, sp, pc, pstate, number: number as i32, stop })
}

pub fn set_registers(thread: i32, registers: &Registers) {
    let mut words = registers.user_words();
    if matches!(registers.stop, ENTRY_STOP | EXIT_STOP)
        && let Ok(current) = register_set::<8>(thread, NT_PRSTATUS)
    {
        words[7] = current[7]; // the thread may now be at a stop where the write takes effect
    }
    // In the other order, the result of a skipped syscall could replace its `orig_x0`.
    set_register_set(thread, NT_ARM_SYSTEM_CALL, &[registers.number as u64]);
    set_register_set(thread, NT_PRSTATUS, &words);
}

/// Returns the raw floating-point registers, or zeros if the request fails.
pub fn fp_registers(thread: i32) -> [u64; 66] {
    register_set(thread, NT_PRFPREG).unwrap_or([0; _])
}

/// Returns the registers at the entry of the syscall in which a thread was interrupted, and that
/// syscall's result.
pub fn interrupted_syscall(thread: i32) -> Option<(Registers, i64)> {
    let at = registers(thread).ok().filter(|at| !at.is_at_entry())?;
    let length = SYSCALL_INSTRUCTION.len();
    let is_syscall = |address| tracee::read(thread, address, length) == SYSCALL_INSTRUCTION;
    // Before a stop for a signal or an interrupt, the kernel clears the syscall number, and rewinds
    // a syscall that may be restarted.
    let mut entry = Registers { number: at.x[8] as i32, ..at };
    if !at.is_in_syscall() && is_syscall(at.pc) {
        return Some((Registers { pc: at.pc + length as u64, ..entry }, -ERESTARTSYS));
    }
    if !is_syscall(at.pc.wrapping_sub(length as u64)) {
        return None;
    }
    entry.x[0] = original_first_argument(thread)?;
    Some((entry, at.result()))
}

impl Registers {
    pub fn pc(&self) -> u64 {
        self.pc
    }

    pub fn sp(&self) -> u64 {
        self.sp
    }

    /// Return addresses are not signed, because guests have no pointer authentication.
    pub(crate) fn for_unwinding(&self) -> framehop::UnwindRegsNative {
        framehop::UnwindRegsNative::new(self.x[30], self.sp, self.x[29])
    }

    /// Returns the syscall at whose entry the thread is stopped.
    pub fn syscall(&self) -> Syscall {
        Syscall { number: self.number.into(), args: std::array::from_fn(|index| self.x[index]) }
    }

    /// Returns the result of the syscall at whose exit the thread is stopped.
    pub fn result(&self) -> i64 {
        self.x[0] as i64
    }

    pub fn is_in_syscall(&self) -> bool {
        self.number >= 0
    }

    /// Returns true at a syscall-entry stop, and false at a syscall-exit stop.
    pub fn is_at_entry(&self) -> bool {
        self.stop == ENTRY_STOP
    }

    /// Returns true if the thread continues correctly after injected code. A pending restart would
    /// be lost, and the guest would see a kernel-internal errno.
    pub fn can_run_injected_code(&self) -> bool {
        !self.is_in_syscall() || !RESTART_RESULTS.contains(&self.result())
    }

    /// Replaces the syscall at whose entry the thread is stopped.
    pub fn with_syscall(mut self, call: Syscall) -> Self {
        self.x[..6].copy_from_slice(&call.args);
        Self { number: call.number as i32, ..self }
    }

    pub fn with_result(mut self, value: i64) -> Self {
        self.x[0] = value as u64;
        self
    }

    /// Makes the kernel neither execute nor restart the current syscall.
    pub fn without_syscall(self) -> Self {
        Self { number: NO_SYSCALL, ..self }
    }

    /// Makes the thread continue at `pc`, with the registers that a syscall instruction needs.
    pub fn before_syscall(mut self, pc: u64, call: Syscall) -> Self {
        self.x[8] = call.number as u64;
        Self { pc, ..self.with_syscall(call).without_syscall() }
    }

    /// Returns the registers that a loop can use as counters.
    pub fn general_mut(&mut self) -> [&mut u64; 31] {
        self.x.each_mut()
    }

    /// Returns the registers as an array, for comparison.
    pub fn words(&self) -> [u64; 34] {
        const SINGLE_STEP: u64 = 1 << 21;
        Self { pstate: self.pstate & !SINGLE_STEP, ..*self }.user_words()
    }

    /// Returns the register with this number in an instruction, where 31 is the zero register.
    pub fn operand(&self, number: u32) -> u64 {
        self.x.get(number as usize & 31).copied().unwrap_or(0)
    }

    /// Like [`Self::operand`] for a base address, where 31 is the stack pointer.
    pub fn base(&self, number: u32) -> u64 {
        self.x.get(number as usize & 31).copied().unwrap_or(self.sp)
    }

    /// Sets the register with this number in an instruction, unless it is the zero register.
    pub fn set_operand(&mut self, number: u32, value: u64) {
        self.x.get_mut(number as usize & 31).into_iter().for_each(|register| *register = value);
    }

    /// Returns `struct user_pt_regs`.
    fn user_words(&self) -> [u64; 34] {
        let mut words = [0; _];
        words[..31].copy_from_slice(&self.x);
        words[31..].copy_from_slice(&[self.sp, self.pc, self.pstate]);
        words
    }
}

/// Returns the first argument of the thread's last syscall (the kernel's `orig_x0`).
///
/// `PTRACE_GET_SYSCALL_INFO` reports it at a seccomp stop, which it identifies by `si_code`.
/// `/proc/TID/syscall` reports it only while the syscall number is set. In that state, Linux
/// 6.12.122 copies `x0` to `orig_x0` on every register write, except at a syscall-exit stop.
fn original_first_argument(thread: i32) -> Option<u64> {
    let actual = signal_info(thread)?;
    let mut seccomp = [0; _];
    seccomp[..2].copy_from_slice(&[libc::SIGTRAP as u64, SECCOMP_STOP_CODE]);
    set_signal_info(thread, &seccomp).ok()?;
    // SAFETY: the request writes at most the given number of bytes.
    let info = unsafe { exchange(libc::PTRACE_GET_SYSCALL_INFO, thread, 5 * 8, [0_u64; 5]) };
    set_signal_info(thread, &actual).ok()?;
    info.ok().map(|[_header, _pc, _sp, _number, first]| first)
}

/// Reads the start of a register set (`PTRACE_GETREGSET`).
pub(super) fn register_set<const N: usize>(thread: i32, set: usize) -> io::Result<[u64; N]> {
    let mut words = [0; N];
    let mut buffer = libc::iovec { iov_base: words.as_mut_ptr().cast(), iov_len: N * 8 };
    // SAFETY: the request writes to the `iovec`, and to at most the bytes that it describes.
    unsafe { ptrace(libc::PTRACE_GETREGSET, thread, set, (&raw mut buffer) as usize) }?;
    Ok(words)
}

/// Writes the start of a register set, if the thread exists and has it.
pub(super) fn set_register_set(thread: i32, set: usize, words: &[u64]) {
    let buffer = libc::iovec { iov_base: words.as_ptr() as *mut _, iov_len: size_of_val(words) };
    // SAFETY: the request writes to the `iovec`, and reads at most the bytes that it describes.
    let _ = unsafe { exchange(libc::PTRACE_SETREGSET, thread, set, buffer) };
}
