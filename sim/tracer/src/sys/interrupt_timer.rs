//! A wall-clock timer that interrupts this thread's `wait4` on a guest.
//!
//! Arming a timer costs as much as several syscalls, and a guest often runs for only microseconds.
//! So the timer keeps running between uses, and its signal handler disarms it once it expires
//! unused. The sandboxes of a thread share whichever timer is armed.

use std::cell::Cell;
use std::io;
use std::ptr::null_mut;
use std::time::Duration;

/// The interval between two expirations. It must not divide the kernel's tick: if the tracer ran at
/// every tick, no user time would be charged to the guest.
pub const INTERVAL: Duration = Duration::from_micros(1_900);

thread_local! {
    // The signal handler accesses these, so they have no destructor and no lazy initialization.
    static ARMED: Cell<Option<libc::timer_t>> = const { Cell::new(None) };
    static IS_IN_USE: Cell<bool> = const { Cell::new(false) };
    static EXPIRATIONS: Cell<u64> = const { Cell::new(0) };
}

/// A timer that interrupts the waits of the thread that created it.
pub struct InterruptTimer(libc::timer_t);

// SAFETY: a timer ID is valid in every thread of the process.
unsafe impl Send for InterruptTimer {}

impl InterruptTimer {
    pub fn new() -> io::Result<Self> {
        let signal = libc::SIGRTMIN() + 9;
        let mut timer: libc::timer_t = null_mut();
        // SAFETY: the structs are plain data, initialized as sigaction(2) and timer_create(2)
        // require. The handler is async-signal-safe.
        let result = unsafe {
            let mut action: libc::sigaction = std::mem::zeroed();
            action.sa_sigaction = handle_expiration as *const () as usize;
            action.sa_flags = libc::SA_SIGINFO | libc::SA_RESTART;
            libc::sigaction(signal, &raw const action, null_mut());
            let mut event: libc::sigevent = std::mem::zeroed();
            event.sigev_notify = libc::SIGEV_THREAD_ID;
            event.sigev_signo = signal;
            event.sigev_notify_thread_id = libc::gettid();
            libc::timer_create(libc::CLOCK_MONOTONIC, &raw mut event, &raw mut timer)
        };
        if result == 0 { Ok(Self(timer)) } else { Err(io::Error::last_os_error()) }
    }

    /// Makes `wait4` fail with EINTR at least once per [`INTERVAL`], until [`Self::release`].
    pub fn acquire(&self) {
        store(&IS_IN_USE, true);
        if load(&ARMED).is_none() {
            store(&ARMED, Some(self.0));
            set_interval(self.0, INTERVAL);
        }
    }

    /// Lets the timer stop at its next expiration, which can still interrupt a `poll` or a sleep.
    pub fn release(&self) {
        store(&IS_IN_USE, false);
    }

    /// Returns a counter that advances once per [`INTERVAL`] while a timer of this thread is armed.
    pub fn expirations(&self) -> u64 {
        load(&EXPIRATIONS)
    }
}

impl Drop for InterruptTimer {
    fn drop(&mut self) {
        self.release();
        // SAFETY: we own the timer and delete it once.
        unsafe { libc::timer_delete(self.0) };
        if load(&ARMED) == Some(self.0) {
            store(&ARMED, None);
            store(&EXPIRATIONS, self.expirations() + 1); // the next timer starts a new interval
        }
    }
}

extern "C" fn handle_expiration(_: i32, info: *mut libc::siginfo_t, context: *mut libc::c_void) {
    // SAFETY: the kernel passes a `siginfo_t`, which has `si_overrun` at offset 20.
    let overruns = unsafe { info.cast::<u32>().add(5).read() };
    store(&EXPIRATIONS, load(&EXPIRATIONS) + 1 + u64::from(overruns));
    if !load(&IS_IN_USE) {
        load(&ARMED).into_iter().for_each(|timer| set_interval(timer, Duration::ZERO));
        return store(&ARMED, None);
    }
    // `SA_RESTART` hides the signal from unrelated syscalls, by rewinding the thread to its
    // syscall instruction. Undo that for `wait4`, whose callers handle EINTR.
    // SAFETY: the kernel passes this thread's `ucontext_t`.
    unsafe { super::arch::interrupt_restarted_syscall(&mut *context.cast(), libc::SYS_wait4) };
}

/// Sets the interval, which must be less than a second. Zero disarms the timer.
fn set_interval(timer: libc::timer_t, interval: Duration) {
    let time = libc::timespec { tv_sec: 0, tv_nsec: interval.subsec_nanos().into() };
    let times = libc::itimerspec { it_interval: time, it_value: time };
    // SAFETY: the pointer is valid, and glibc passes the ID of such a timer to the kernel unchanged.
    unsafe { libc::timer_settime(timer, 0, &raw const times, null_mut()) };
}

type SharedWithHandler<T> = std::thread::LocalKey<Cell<T>>;

/// Reads a variable that the signal handler may have changed.
fn load<T: Copy>(variable: &'static SharedWithHandler<T>) -> T {
    // SAFETY: the pointer refers to this thread's cell.
    variable.with(|cell| unsafe { cell.as_ptr().read_volatile() })
}

fn store<T: Copy>(variable: &'static SharedWithHandler<T>, value: T) {
    // SAFETY: the pointer refers to this thread's cell.
    variable.with(|cell| unsafe { cell.as_ptr().write_volatile(value) });
}

#[cfg(test)]
mod tests {
    use std::process::{Command, Stdio};

    use super::*;
    use crate::tracee;

    #[test]
    fn timer_interrupts_waits_in_use_and_disarms_itself_afterwards() {
        let mut child = Command::new("cat").stdin(Stdio::piped()).spawn().unwrap();
        let timer = InterruptTimer::new().unwrap();
        for _ in 0..2 {
            timer.acquire();
            assert_eq!(tracee::wait(child.id() as i32, false), None);
            timer.release();
            while load(&ARMED).is_some() {
                std::thread::yield_now();
            }
        }
        assert!(timer.expirations() >= 4);
        child.wait().unwrap();
    }
}
