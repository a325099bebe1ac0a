//! System V semaphores and message queues, and POSIX message queues.
//!
//! The kernel holds their state, but executes only the non-blocking form of each operation. Blocked
//! operations are retried after every IPC syscall, and after every process exit (`SEM_UNDO`).

use std::collections::BTreeMap;

use super::Scheduler;
use super::thread::GuestThread;
use crate::clock::{GuestClock, SCRATCH_ADDRESS};
use crate::processes::{Processes, ThreadId};
use crate::tracee::{self, Syscall};

/// Maximum number of operations in one `semop` (`SEMOPM`).
const OPERATIONS_MAX: u32 = 500;
const SEMBUF_BYTES: usize = size_of::<libc::sembuf>();

/// For each syscall number and System V id, the virtual time of the last successful call, in
/// seconds since the Unix epoch.
pub(crate) type IpcTimes = BTreeMap<(i64, i32), u64>;

impl<C> Scheduler<C> {
    /// Executes a thread's pending IPC operation without blocking. Returns `None` if it would block.
    pub(crate) fn try_ipc(&mut self, clock: &GuestClock, thread: ThreadId) -> Option<i64> {
        const NOWAIT: u64 = libc::IPC_NOWAIT as u64;
        let GuestThread { tid, registers, .. } = &self.threads[thread];
        let call = registers.syscall();
        let Syscall { mut number, mut args } = call;
        let (would_block, is_nonblocking) = match number {
            libc::SYS_msgsnd | libc::SYS_msgrcv => {
                let (flags, errno) = match number {
                    libc::SYS_msgsnd => (&mut args[3], libc::EAGAIN),
                    _ => (&mut args[4], libc::ENOMSG),
                };
                (errno, std::mem::replace(flags, *flags | NOWAIT) & NOWAIT != 0)
            }
            libc::SYS_mq_timedsend | libc::SYS_mq_timedreceive => {
                tracee::write_words(*tid, SCRATCH_ADDRESS, &[0, 0]); // a deadline in the past
                args[4] = SCRATCH_ADDRESS;
                (libc::ETIMEDOUT, false)
            }
            _ => {
                let operations = semaphore_operations(*tid, &call).unwrap_or_default();
                let encode = |it: &libc::sembuf| {
                    [it.sem_num as i16, it.sem_op, it.sem_flg | NOWAIT as i16].map(i16::to_ne_bytes)
                };
                let bytes = Vec::from_iter(operations.iter().flat_map(encode).flatten());
                if !bytes.is_empty() {
                    tracee::write(*tid, SCRATCH_ADDRESS, &bytes);
                    args[1] = SCRATCH_ADDRESS;
                }
                number = libc::SYS_semop;
                let is_nowait = |it: &libc::sembuf| it.sem_flg & NOWAIT as i16 != 0;
                (libc::EAGAIN, operations.iter().filter(|it| it.sem_op <= 0).all(is_nowait))
            }
        };
        let result = self.inject_syscall(thread, number, args);
        if result >= 0 {
            self.ipc_times.insert((number, call.int(0)), clock.realtime_s());
        }
        (is_nonblocking || result != -i64::from(would_block)).then_some(result)
    }

    /// Retries the blocked IPC operations in FIFO order, until none of them completes.
    pub(crate) fn retry_ipc(&mut self, processes: &Processes, clock: &GuestClock) {
        let mut has_completed = true;
        while std::mem::take(&mut has_completed) {
            for thread in self.waiters(|wait| wait.ipc_since) {
                let Some(result) = self.try_ipc(clock, thread) else { continue };
                // The arguments were valid before, so the object has been removed.
                let is_removed = result == -i64::from(libc::EINVAL);
                let result = if is_removed { -i64::from(libc::EIDRM) } else { result };
                self.complete_syscall(processes, thread, result);
                has_completed = true;
            }
        }
    }

    /// Counts the threads that are blocked in an operation that `is_counted` accepts, on the
    /// semaphore set `id`.
    pub(crate) fn count_semaphore_waiters(
        &self,
        id: i32,
        is_counted: impl Fn(&libc::sembuf) -> bool,
    ) -> usize {
        let waits = |thread: &ThreadId| {
            let GuestThread { tid, registers, .. } = &self.threads[*thread];
            let call = registers.syscall();
            matches!(call.number, libc::SYS_semop | libc::SYS_semtimedop)
                && call.int(0) == id
                && semaphore_operations(*tid, &call).is_some_and(|it| it.iter().any(&is_counted))
        };
        self.waiters(|wait| wait.ipc_since).into_iter().filter(waits).count()
    }

    /// Sets the times of these syscalls for a System V object, unless it already has them.
    pub(crate) fn record_ipc_creation(&mut self, clock: &GuestClock, numbers: &[i64], id: i32) {
        let now_s = clock.realtime_s();
        for number in numbers {
            self.ipc_times.entry((*number, id)).or_insert(now_s);
        }
    }

    pub(crate) fn ipc_times(&mut self) -> &mut IpcTimes {
        &mut self.ipc_times
    }
}

/// Reads the operations of a `semop` or `semtimedop`. Returns `None` if the kernel would reject them.
fn semaphore_operations(tid: i32, call: &Syscall) -> Option<Vec<libc::sembuf>> {
    let count = Some(call.args[2] as u32).filter(|count| *count <= OPERATIONS_MAX)? as usize;
    let bytes = tracee::read(tid, call.args[1], count * SEMBUF_BYTES);
    let decode = |&[a, b, c, d, e, f]: &[u8; SEMBUF_BYTES]| libc::sembuf {
        sem_num: u16::from_ne_bytes([a, b]),
        sem_op: i16::from_ne_bytes([c, d]),
        sem_flg: i16::from_ne_bytes([e, f]),
    };
    (bytes.len() == count * SEMBUF_BYTES).then(|| bytes.as_chunks().0.iter().map(decode).collect())
}
