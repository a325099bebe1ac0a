//! Interposes libc functions to provide virtual time and seeded entropy, and to detect calls that a
//! simulation must not make.
//!
//! On a simulation thread, these functions are replaced:
//!
//! | function | behaviour |
//! |---|---|
//! | `clock_gettime`, `gettimeofday`, `time` | returns the clock of the current host |
//! | `getrandom`, `syscall(SYS_getrandom)`, `getentropy` | returns bytes from the seeded generator |
//! | `epoll_wait` | records the runtime's timeout and returns immediately |
//! | `pthread_create`, `socket`, `nanosleep`, `clock_nanosleep` | rejected: the run ends with a simulator error |
//!
//! This covers std, tokio, hyper, `rand`, `uuid` and `HashMap` without changes to them. Other
//! threads reach the real functions through `dlsym(RTLD_NEXT)`. Production binaries do not link
//! this crate.
//!
//! On every thread, `pthread_atfork` ignores the fork counter of `rand` 0.8. That version reseeds all
//! thread-local generators after any fork, so a run would depend on the rest of the process.
//!
//! mimalloc seeds a thread with `syscall(SYS_getrandom)` and `GRND_NONBLOCK`, at a time that depends on the allocations
//! of the whole process. These calls do not advance the generator, so consecutive calls return the same bytes.
//!
//! Interposition cannot cover clocks read from the CPU (`rdtsc`) or blocking locks (the watchdog
//! detects those).

mod sys;
mod violation;

use std::cell::{Cell, RefCell};

use libc::c_int;
use squall_fault::SeededRandom;

use crate::HostId;
use crate::clock::HostClock;
pub(crate) use sys::resolve_symbols;
use violation::Violation;

thread_local! {
    /// Virtual nanoseconds since the epoch, or 0 if this is not a simulation thread.
    static NOW_NS: Cell<u64> = const { Cell::new(0) };
    /// The host that is currently running, to which log lines and errors are attributed.
    static HOST: Cell<HostId> = const { Cell::new(HostId(0)) };
    /// The clock of the current host.
    static CLOCK: Cell<HostClock> = const { Cell::new(HostClock::TRUE) };
    /// The generator behind `getrandom`.
    static ENTROPY: RefCell<Option<SeededRandom>> = const { RefCell::new(None) };
    /// The last `epoll_wait` timeout: milliseconds until the runtime's next timer, or -1 if it has
    /// none.
    static PARK_MS: Cell<c_int> = const { Cell::new(0) };
    /// The first forbidden call made on this thread.
    static VIOLATION: Cell<Option<Box<Violation>>> = const { Cell::new(None) };
}

/// Makes the current thread a simulation thread.
pub(crate) fn enter(seed: u64, epoch_ns: u64) {
    ENTROPY.set(Some(SeededRandom::new(seed, "getrandom")));
    VIOLATION.set(None);
    CLOCK.set(HostClock::TRUE);
    NOW_NS.set(epoch_ns);
}

/// Makes the current thread an ordinary thread again.
pub(crate) fn leave() {
    NOW_NS.set(0);
}

pub(crate) fn set_now_ns(now_ns: u64) {
    NOW_NS.set(now_ns);
}

/// Sets the currently running host and its clock.
pub(crate) fn set_host(host: HostId, clock: HostClock) {
    HOST.set(host);
    CLOCK.set(clock);
}

pub(crate) fn host() -> HostId {
    HOST.get()
}

/// Returns virtual nanoseconds since the epoch, without the current host's clock skew.
pub(crate) fn now_ns() -> u64 {
    NOW_NS.get()
}

/// Returns the time at which the current host's monotonic clock will have advanced by `wait_ns`.
pub(crate) fn deadline_ns(wait_ns: u64) -> u64 {
    CLOCK.get().deadline_ns(NOW_NS.get(), wait_ns)
}

/// Clears the recorded `epoll_wait` timeout. Called before a runtime is driven.
pub(crate) fn arm_park() {
    PARK_MS.set(0);
}

/// Returns the parked runtime's timeout: milliseconds until its next timer, or -1 if it has none.
/// Returns `None` if the runtime has not parked.
pub(crate) fn parked() -> Option<c_int> {
    match PARK_MS.get() {
        0 => None,
        ms => Some(ms),
    }
}

/// Returns and clears the first forbidden call, if any.
pub(crate) fn take_violation() -> Option<Box<Violation>> {
    VIOLATION.take()
}

fn is_simulating() -> bool {
    NOW_NS.get() != 0
}

fn wall_ns() -> u64 {
    CLOCK.get().wall_ns(NOW_NS.get())
}

fn record_violation(what: &'static str) {
    VIOLATION.set(VIOLATION.take().or_else(|| Some(Box::new(Violation::capture(what)))));
}

/// Calls `draw`, and restores the state of the generator.
fn without_advancing<T>(draw: impl FnOnce() -> T) -> T {
    let entropy = ENTROPY.with_borrow(Clone::clone);
    let result = draw();
    ENTROPY.set(entropy);
    result
}

fn fill(out: &mut [u8]) {
    ENTROPY.with_borrow_mut(|entropy| {
        let entropy = entropy.as_mut().expect("always set on a simulation thread");
        for chunk in out.chunks_mut(8) {
            chunk.copy_from_slice(&entropy.next().to_le_bytes()[..chunk.len()]);
        }
    });
}
