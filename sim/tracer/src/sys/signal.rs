//! Sends signals. Unlike `rustix`, these functions accept real-time signals.

use std::io;
use std::time::Duration;

pub fn kill(pid: i32, signal: i32) {
    // SAFETY: all arguments are integers.
    unsafe { libc::kill(pid, signal) };
}

pub fn tkill(tid: i32, signal: i32) {
    // SAFETY: all arguments are integers.
    unsafe { libc::syscall(libc::SYS_tkill, tid, signal) };
}

/// Queues a signal with this `siginfo_t` for a process, or for one of its threads.
pub fn queue(pid: i32, tid: Option<i32>, signal: i32, info: &[u32; 32]) {
    // SAFETY: the buffer has the size of `siginfo_t`, and the kernel only reads it.
    unsafe {
        match tid {
            Some(tid) => {
                libc::syscall(libc::SYS_rt_tgsigqueueinfo, pid, tid, signal, info.as_ptr())
            }
            None => libc::syscall(libc::SYS_rt_sigqueueinfo, pid, signal, info.as_ptr()),
        }
    };
}

/// A wall-clock timer that interrupts the blocking syscalls of the thread that created it.
pub struct InterruptTimer(libc::timer_t);

// SAFETY: a timer ID is valid in every thread of the process.
unsafe impl Send for InterruptTimer {}

impl InterruptTimer {
    pub fn new() -> io::Result<Self> {
        extern "C" fn noop_handler(_: i32) {}
        let signal = libc::SIGRTMIN() + 9;
        let mut timer: libc::timer_t = std::ptr::null_mut();
        // SAFETY: the structs are plain data, initialized as sigaction(2) and timer_create(2)
        // require. The handler is empty and only interrupts a wait.
        let result = unsafe {
            let mut action: libc::sigaction = std::mem::zeroed();
            action.sa_sigaction = noop_handler as *const () as usize;
            libc::sigaction(signal, &raw const action, std::ptr::null_mut());
            let mut event: libc::sigevent = std::mem::zeroed();
            event.sigev_notify = libc::SIGEV_THREAD_ID;
            event.sigev_signo = signal;
            event.sigev_notify_thread_id = libc::gettid();
            libc::timer_create(libc::CLOCK_MONOTONIC, &raw mut event, &raw mut timer)
        };
        if result == 0 { Ok(Self(timer)) } else { Err(io::Error::last_os_error()) }
    }

    /// Sets the interval, which must be less than a second. Zero disarms the timer.
    pub fn set_interval(&self, interval: Duration) {
        let time = libc::timespec { tv_sec: 0, tv_nsec: interval.subsec_nanos().into() };
        let times = libc::itimerspec { it_interval: time, it_value: time };
        // SAFETY: we own the timer, and the pointer is valid.
        unsafe { libc::timer_settime(self.0, 0, &raw const times, std::ptr::null_mut()) };
    }
}

impl Drop for InterruptTimer {
    fn drop(&mut self) {
        // SAFETY: we own the timer and delete it once.
        unsafe { libc::timer_delete(self.0) };
    }
}
