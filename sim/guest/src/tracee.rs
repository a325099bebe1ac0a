//! One thread of a guest as a debugger sees it: its registers, its memory, and how it is let go.
//!
//! A thread that has just been killed answers nothing any more. So reads of memory are short then and writes are lost;
//! the next wait for the thread says that it is gone.
#![allow(unsafe_code)]

use std::io;

pub(crate) use libc::user_regs_struct as Registers;
use libc::{c_long, c_void};

use crate::birth::six;

#[derive(Clone, Copy, Debug)]
pub(crate) struct SystemCall {
    pub(crate) number: i64,
    pub(crate) args: [u64; 6],
}

impl SystemCall {
    /// The one at whose entry these registers were.
    pub(crate) fn at(registers: &Registers) -> Self {
        let at = registers;
        Self { number: at.orig_rax as i64, args: [at.rdi, at.rsi, at.rdx, at.r10, at.r8, at.r9] }
    }

    pub(crate) fn int(&self, index: usize) -> i32 {
        self.args[index] as i32
    }
}

/// How far a thread runs by itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RunUntil {
    /// To the next call that is played.
    PlayedCall,
    /// To the end of the call at which it stands, or to the entry of the next one.
    AnyCall,
}

/// Why a thread stands still, or that it is gone.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ThreadStop {
    /// At the entry of a call that is played.
    PlayedCall,
    /// At the entry or the end of a call that it was let go to.
    AnyCall,
    /// It made a thread or a process, which stands still, too.
    Clone {
        child: i32,
        is_vfork: bool,
    },
    Exec,
    /// This signal is about to be delivered.
    Signal(i32),
    /// Its process has got a signal such as SIGSTOP, and stands still until SIGCONT.
    Halted,
    /// A stop of the kernel's own that means nothing here.
    Other,
    /// There is no thread of this number.
    Vanished,
    /// It ended: an exit status, or 128 and the signal.
    Ended {
        status: i32,
        by_signal: bool,
    },
}

/// After a single step, or at an `int3`.
const TRAP: ThreadStop = ThreadStop::Signal(libc::SIGTRAP);

const OPTIONS: i32 = libc::PTRACE_O_TRACESYSGOOD
    | libc::PTRACE_O_TRACECLONE
    | libc::PTRACE_O_TRACEFORK
    | libc::PTRACE_O_TRACEVFORK
    | libc::PTRACE_O_TRACEEXEC
    | libc::PTRACE_O_TRACESECCOMP
    | libc::PTRACE_O_EXITKILL;

/// `PTRACE_O_TRACESYSGOOD` marks the stops at calls with this bit.
const CALL_STOP: i32 = libc::SIGTRAP | 0x80;

fn ptrace(request: u32, thread: i32, address: usize, data: usize) -> io::Result<c_long> {
    // SAFETY: the callers below pass addresses of live values where the request wants one.
    match unsafe { libc::ptrace(request, thread, address, data) } {
        -1 => Err(io::Error::last_os_error()),
        value => Ok(value),
    }
}

/// Begins to trace a process that was just made, with all that it will make itself.
pub(crate) fn seize(thread: i32) -> io::Result<()> {
    ptrace(libc::PTRACE_SEIZE, thread, 0, OPTIONS as usize).map(drop)
}

pub(crate) fn registers(thread: i32) -> io::Result<Registers> {
    // SAFETY: plain integers, filled by the kernel.
    let mut registers: Registers = unsafe { std::mem::zeroed() };
    let place = (&raw mut registers) as usize;
    ptrace(libc::PTRACE_GETREGS, thread, 0, place)?;
    Ok(registers)
}

/// Registers as numbers, which can be compared.
pub(crate) fn words(registers: &Registers) -> [u64; size_of::<Registers>() / 8] {
    // SAFETY: a structure of such numbers and nothing else.
    unsafe { std::mem::transmute(*registers) }
}

/// The floating-point registers, as the kernel writes them.
pub(crate) fn floats(thread: i32) -> [u64; size_of::<libc::user_fpregs_struct>() / 8] {
    let mut floats = [0; _];
    let place = (&raw mut floats) as usize;
    let _ = ptrace(libc::PTRACE_GETFPREGS, thread, 0, place);
    floats
}

pub(crate) fn set_registers(thread: i32, registers: &Registers) {
    let place = std::ptr::from_ref(registers) as usize;
    let _ = ptrace(libc::PTRACE_SETREGS, thread, 0, place);
}

/// Has a thread that stood at a call with these registers make it once more.
pub(crate) fn make_again(thread: i32, at: &Registers) {
    let again = Registers {
        rip: at.rip - 2, // `syscall` has two bytes
        rax: at.orig_rax,
        orig_rax: u64::MAX,
        ..*at
    };
    set_registers(thread, &again);
}

/// Lets a thread that stands still go on; a `signal` other than 0 is delivered.
pub(crate) fn go_on(thread: i32, until: RunUntil, signal: i32) {
    let request = match until {
        RunUntil::PlayedCall => libc::PTRACE_CONT,
        RunUntil::AnyCall => libc::PTRACE_SYSCALL,
    };
    let _ = ptrace(request, thread, 0, signal as usize);
}

/// Waits for a thread's next stop. `None` if it `must_not_wait` and there is none yet, or if a signal came.
pub(crate) fn wait(thread: i32, must_not_wait: bool) -> Option<ThreadStop> {
    let mut status = 0;
    let flags = libc::__WALL | if must_not_wait { libc::WNOHANG } else { 0 };
    // SAFETY: an int of ours.
    match unsafe { libc::waitpid(thread, &raw mut status, flags) } {
        0 => None,
        -1 => match io::Error::last_os_error().raw_os_error() {
            Some(libc::EINTR) => None,
            _ => Some(ThreadStop::Vanished),
        },
        _ => Some(stop(thread, status)),
    }
}

/// The next stop of a thread that runs.
fn next_stop(thread: i32) -> ThreadStop {
    loop {
        if let Some(stop) = wait(thread, false) {
            return stop;
        }
    }
}

/// The number and the architecture of a call, if a thread gets this signal since the filter refuses the call.
pub(crate) fn refused_call(thread: i32, signal: i32) -> Option<(u32, u32)> {
    const SYS_SECCOMP: u32 = 1;
    if signal != libc::SIGSYS {
        return None;
    }
    // struct siginfo: `si_code` at 8, `si_syscall` at 24, `si_arch` at 28.
    let [_, code, _, call, ..] = signal_info(thread)?;
    (code as u32 == SYS_SECCOMP).then_some((call as u32, (call >> 32) as u32))
}

/// The memory that a thread has asked for in vain, if it is about to get SIGSEGV for the rights of that mapping.
pub(crate) fn fault_address(thread: i32) -> Option<u64> {
    const SEGV_ACCERR: u32 = 2;
    // struct siginfo: `si_code` at 8, `si_addr` at 16.
    let [_, code, address, ..] = signal_info(thread)?;
    (code as u32 == SEGV_ACCERR).then_some(address)
}

/// What the kernel tells of the signal for which a thread stands still.
fn signal_info(thread: i32) -> Option<[u64; size_of::<libc::siginfo_t>() / 8]> {
    let mut about = [0; _];
    ptrace(libc::PTRACE_GETSIGINFO, thread, 0, (&raw mut about) as usize).ok()?;
    Some(about)
}

/// Leaves a thread where SIGSTOP has stopped it. SIGCONT brings it to its next stop.
pub(crate) fn halt(thread: i32) {
    let _ = ptrace(libc::PTRACE_LISTEN, thread, 0, 0);
}

/// Stops a thread that runs. It is [`ThreadStop::Other`], unless something else was faster.
pub(crate) fn interrupt(thread: i32) -> ThreadStop {
    let _ = ptrace(libc::PTRACE_INTERRUPT, thread, 0, 0);
    next_stop(thread)
}

/// Has a thread make one instruction. `Some` if something else stopped it.
pub(crate) fn step(thread: i32) -> Option<ThreadStop> {
    loop {
        let _ = ptrace(libc::PTRACE_SINGLESTEP, thread, 0, 0);
        match next_stop(thread) {
            TRAP => return None,
            ThreadStop::Other => {}
            stop => return Some(stop),
        }
    }
}

/// How many words a processor watches.
pub(crate) const WATCHED_MAX: usize = 4;

/// Has a thread stop after each use of one of these words, which have eight bytes, and at no others any more.
pub(crate) fn watch(thread: i32, words: &[u64]) {
    const USE_OF_8_BYTES: usize = 0b1011; // Intel's manual, volume 3, "Debug Control Register (DR7)"
    let set = |register: usize, value| {
        let place = std::mem::offset_of!(libc::user, u_debugreg) + register * 8;
        let _ = ptrace(libc::PTRACE_POKEUSER, thread, place, value);
    };
    set(7, 0);
    let mut control = 0;
    for (register, word) in words.iter().enumerate().take(WATCHED_MAX) {
        set(register, *word as usize);
        control |= 1 << (2 * register) | USE_OF_8_BYTES << (16 + 4 * register);
    }
    set(7, control);
}

fn stop(thread: i32, status: i32) -> ThreadStop {
    if libc::WIFEXITED(status) {
        return ThreadStop::Ended { status: libc::WEXITSTATUS(status), by_signal: false };
    }
    if libc::WIFSIGNALED(status) {
        return ThreadStop::Ended { status: 128 + libc::WTERMSIG(status), by_signal: true };
    }
    let signal = libc::WSTOPSIG(status);
    match status >> 16 {
        libc::PTRACE_EVENT_SECCOMP => ThreadStop::PlayedCall,
        libc::PTRACE_EVENT_EXEC => ThreadStop::Exec,
        event @ (libc::PTRACE_EVENT_CLONE | libc::PTRACE_EVENT_FORK | libc::PTRACE_EVENT_VFORK) => {
            let mut child = 0_u64;
            let place = (&raw mut child) as usize;
            let _ = ptrace(libc::PTRACE_GETEVENTMSG, thread, 0, place);
            ThreadStop::Clone { child: child as i32, is_vfork: event == libc::PTRACE_EVENT_VFORK }
        }
        libc::PTRACE_EVENT_STOP if signal != libc::SIGTRAP => ThreadStop::Halted,
        0 if signal == CALL_STOP => ThreadStop::AnyCall,
        0 => ThreadStop::Signal(signal),
        _ => ThreadStop::Other,
    }
}

/// Lets a thread run to the entry or the end of its next call, whatever it is.
pub(crate) fn to_next_call(thread: i32) -> io::Result<()> {
    run_to(thread, RunUntil::AnyCall, ThreadStop::AnyCall)
}

/// Lets a thread run to such a stop. Signals on the way are sent once more.
fn run_to(thread: i32, until: RunUntil, wanted: ThreadStop) -> io::Result<()> {
    let mut signals = Vec::new();
    loop {
        go_on(thread, until, 0);
        match next_stop(thread) {
            stop if stop == wanted => break,
            ThreadStop::Ended { .. } | ThreadStop::Vanished => {
                return Err(io::Error::other("the program ended"));
            }
            // If it were sent at once, the thread would stop for it again and get no further.
            ThreadStop::Signal(signal) => signals.push(signal),
            _ => {}
        }
    }
    for signal in signals {
        // SAFETY: plain integers.
        unsafe { libc::syscall(libc::SYS_tkill, thread, signal) };
    }
    Ok(())
}

/// The signals of a thread that stands still, a bit for each: pending for itself and for its process, and blocked.
pub(crate) fn signals(thread: i32) -> Option<[u64; 3]> {
    let (own, shared) = (pending(thread, 0)?, pending(thread, libc::PTRACE_PEEKSIGINFO_SHARED)?);
    Some([own, shared, blocked_signals(thread).ok()?])
}

pub(crate) fn blocked_signals(thread: i32) -> io::Result<u64> {
    let mut blocked = 0_u64;
    ptrace(libc::PTRACE_GETSIGMASK, thread, 8, (&raw mut blocked) as usize)?;
    Ok(blocked)
}

fn pending(thread: i32, flags: u32) -> Option<u64> {
    const INFO: usize = size_of::<libc::siginfo_t>() / 4;
    const AT_ONCE: usize = 8;
    let mut signals = 0;
    for off in (0..).step_by(AT_ONCE) {
        let mut found = [[0_u32; INFO]; AT_ONCE];
        let asked = libc::ptrace_peeksiginfo_args { off, flags, nr: AT_ONCE as i32 };
        let (asked, place) = ((&raw const asked) as usize, (&raw mut found) as usize);
        let count = ptrace(libc::PTRACE_PEEKSIGINFO, thread, asked, place).ok()? as usize;
        // struct siginfo begins with the number of the signal.
        signals = found[..count].iter().fold(signals, |all, info| all | 1 << (info[0] - 1));
        if count < AT_ONCE {
            break;
        }
    }
    Some(signals)
}

/// Has a thread that stands between two calls make one of ours. There is a `syscall` instruction at `gate`.
pub(crate) fn inject<const N: usize>(
    thread: i32,
    gate: u64,
    number: i64,
    args: [u64; N],
) -> io::Result<i64> {
    undisturbed(thread, u64::MAX, || make_call(thread, gate, number, six(args)))?
}

/// Has a thread run code of ours that ends with `int3`, with the registers that `at` makes of its own. Afterwards it stands where it
/// stood, but outside of any call.
pub(crate) fn run_aside(thread: i32, at: impl FnOnce(Registers) -> Registers) -> io::Result<()> {
    let before = registers(thread)?;
    set_registers(thread, &Registers { orig_rax: u64::MAX, ..at(before) });
    run_to(thread, RunUntil::PlayedCall, TRAP)?;
    set_registers(thread, &before);
    Ok(())
}

/// Lets `act` have a thread [`run_aside`]. Signals wait meanwhile, and one that it was about to get can still be delivered.
pub(crate) fn keeping_signals(thread: i32, act: impl FnOnce()) -> io::Result<()> {
    let signal = signal_info(thread);
    let all_but_trap = !(1 << (libc::SIGTRAP - 1));
    undisturbed(thread, all_but_trap, act)?;
    if let Some(signal) = signal {
        ptrace(libc::PTRACE_SETSIGINFO, thread, 0, (&raw const signal) as usize)?;
    }
    Ok(())
}

/// Does something with a thread while these signals have to wait.
fn undisturbed<T>(thread: i32, waiting: u64, act: impl FnOnce() -> T) -> io::Result<T> {
    let blocked = blocked_signals(thread)?;
    ptrace(libc::PTRACE_SETSIGMASK, thread, 8, (&raw const waiting) as usize)?;
    let result = act();
    ptrace(libc::PTRACE_SETSIGMASK, thread, 8, (&raw const blocked) as usize)?;
    Ok(result)
}

fn make_call(thread: i32, gate: u64, number: i64, args: [u64; 6]) -> io::Result<i64> {
    let before = registers(thread)?;
    let mut asked = before;
    (asked.rip, asked.rax, asked.orig_rax) = (gate, number as u64, u64::MAX);
    [asked.rdi, asked.rsi, asked.rdx, asked.r10, asked.r8, asked.r9] = args;
    set_registers(thread, &asked);
    to_next_call(thread)?;
    if registers(thread)?.orig_rax != number as u64 {
        to_next_call(thread)?; // that was the end of the call at which it stood
    }
    to_next_call(thread)?;
    let result = registers(thread)?.rax as i64;
    let after = Registers { orig_rax: u64::MAX, ..before };
    set_registers(thread, &after);
    Ok(result)
}

fn memory(address: u64, length: usize) -> libc::iovec {
    libc::iovec { iov_base: address as *mut c_void, iov_len: length }
}

/// Up to `length` bytes; fewer where the mapping ends.
pub(crate) fn read(thread: i32, address: u64, length: usize) -> Vec<u8> {
    let mut out = vec![0_u8; length];
    let [local, remote] = [out.as_mut_ptr() as u64, address].map(|at| memory(at, length));
    // SAFETY: `local` is ours and as long as it says.
    let got =
        unsafe { libc::process_vm_readv(thread, &raw const local, 1, &raw const remote, 1, 0) };
    out.truncate(usize::try_from(got).unwrap_or(0));
    out
}

/// A text that ends with a zero, such as a path.
pub(crate) fn read_text(thread: i32, address: u64) -> String {
    const FIRST: usize = 256;
    let mut bytes = read(thread, address, FIRST);
    if bytes.len() == FIRST && !bytes.contains(&0) {
        bytes = read(thread, address, libc::PATH_MAX as usize);
    }
    let end = bytes.iter().position(|byte| *byte == 0);
    bytes.truncate(end.unwrap_or(bytes.len()));
    String::from_utf8_lossy(&bytes).into_owned()
}

/// Writes to writable memory; at address 0 nothing is meant.
pub(crate) fn write(thread: i32, address: u64, data: &[u8]) {
    if address == 0 || data.is_empty() {
        return;
    }
    let [local, remote] = [data.as_ptr() as u64, address].map(|at| memory(at, data.len()));
    // SAFETY: `local` is only read.
    unsafe { libc::process_vm_writev(thread, &raw const local, 1, &raw const remote, 1, 0) };
}

/// Writes whole words, also to code.
pub(crate) fn poke(thread: i32, address: u64, words: &[u8]) -> io::Result<()> {
    for (index, word) in words.as_chunks::<8>().0.iter().enumerate() {
        let (at, word) = (address as usize + index * 8, usize::from_le_bytes(*word));
        ptrace(libc::PTRACE_POKEDATA, thread, at, word)?;
    }
    Ok(())
}

/// `N` words; zeros where nothing can be read.
pub(crate) fn read_words<const N: usize>(thread: i32, address: u64) -> [u64; N] {
    let bytes = read(thread, address, N * 8);
    let words = bytes.as_chunks::<8>().0;
    std::array::from_fn(|index| words.get(index).map_or(0, |word| u64::from_le_bytes(*word)))
}

pub(crate) fn read_u32(thread: i32, address: u64) -> Option<u32> {
    let bytes = read(thread, address, 4).try_into().ok()?;
    Some(u32::from_le_bytes(bytes))
}

pub(crate) fn write_words(thread: i32, address: u64, words: &[u64]) {
    let bytes: Vec<u8> = words.iter().flat_map(|word| word.to_le_bytes()).collect();
    write(thread, address, &bytes);
}
