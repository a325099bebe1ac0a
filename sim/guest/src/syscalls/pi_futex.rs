//! Priority-inheritance futexes (`PTHREAD_PRIO_INHERIT`), whose word holds the owner's tid.
//! Priorities are not simulated, so waiters acquire the lock in FIFO order.

use libc::{FUTEX_OWNER_DIED, FUTEX_TID_MASK, FUTEX_WAITERS};

use super::memory::GuestMemory;
use super::time::block_unless_expired;
use crate::clock::Clock;
use crate::processes::ThreadId;
use crate::sandbox::{HandlerResult, Sandbox, SyscallResult, fail};
use crate::scheduler::wait::{FutexKey, FutexWait, ThreadWait};
use crate::tracee::Syscall;

/// Handles `FUTEX_LOCK_PI`, `FUTEX_LOCK_PI2` and `FUTEX_TRYLOCK_PI`.
pub(super) fn lock_pi(
    sandbox: &mut Sandbox,
    thread: ThreadId,
    call: &Syscall,
    (address, key): (u64, FutexKey),
) -> HandlerResult {
    let memory = GuestMemory::of(sandbox, thread);
    let tid = sandbox.scheduler[thread].inner_tid as u32;
    let word = memory.read_u32(address)?;
    let others = if sandbox.scheduler.has_futex_waiters(key) { FUTEX_WAITERS } else { 0 };
    let operation = call.int(1) & libc::FUTEX_CMD_MASK;
    Ok(match word & FUTEX_TID_MASK {
        0 => {
            let taken = tid | word & FUTEX_OWNER_DIED | others;
            memory.write(address, &taken.to_ne_bytes())?;
            SyscallResult::Return(0)
        }
        holder if holder == tid => fail(libc::EDEADLK),
        _ if operation == libc::FUTEX_TRYLOCK_PI => fail(libc::EAGAIN),
        _ => {
            let awaited = word | FUTEX_WAITERS;
            memory.write(address, &awaited.to_ne_bytes())?;
            let is_realtime =
                operation != libc::FUTEX_LOCK_PI2 || call.int(1) & libc::FUTEX_CLOCK_REALTIME != 0;
            let clock = if is_realtime { Clock::Realtime } else { Clock::Monotonic };
            let until_ns = memory.read_timeout_ns(call.args[3])?.map(|time_ns| {
                sandbox.scheduler.until_clock_ns(&sandbox.clock, thread, clock, time_ns)
            });
            let futex = Some(Box::new(FutexWait { key, address, bitset: u32::MAX }));
            let wait = ThreadWait { futex, until_ns, ..ThreadWait::default() };
            block_unless_expired(sandbox, wait, fail(libc::ETIMEDOUT))
        }
    })
}

/// Handles `FUTEX_UNLOCK_PI`. The first waiter retries its syscall and finds the lock free.
pub(super) fn unlock_pi(
    sandbox: &mut Sandbox,
    thread: ThreadId,
    (address, key): (u64, FutexKey),
) -> HandlerResult {
    let memory = GuestMemory::of(sandbox, thread);
    let word = memory.read_u32(address)?;
    if word & FUTEX_TID_MASK != sandbox.scheduler[thread].inner_tid as u32 {
        return Err(fail(libc::EPERM));
    }
    // While there are waiters, keep the bit set so that the user-space fast path fails.
    let left = if sandbox.scheduler.has_futex_waiters(key) { FUTEX_WAITERS } else { 0 };
    memory.write(address, &left.to_ne_bytes())?;
    sandbox.scheduler.wake_futex(key, 1);
    Ok(SyscallResult::Return(0))
}
