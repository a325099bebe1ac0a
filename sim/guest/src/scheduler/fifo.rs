//! Blocking opens of FIFOs.
//!
//! A waiting reader or writer must be visible to the other side (fifo(7)). So its thread opens the
//! FIFO with `O_NONBLOCK`, and the syscall returns that fd once the other end has been opened.

use std::mem::MaybeUninit;
use std::os::fd::OwnedFd;

use rustix::event::Timespec;
use rustix::event::epoll::{self, EventFlags};
use rustix::io::{Errno, ioctl_fionread};

use super::Scheduler;
use crate::poller::has_events;
use crate::processes::{Processes, ThreadId};

/// An open that waits for the other end of its FIFO.
pub(crate) struct FifoOpen {
    /// The guest's fd, which has `O_NONBLOCK` and `FD_CLOEXEC` until the open returns.
    fd: i32,
    /// Our duplicate of it.
    file: OwnedFd,
    /// The flags that the guest requested.
    flags: i32,
    end: FifoEnd,
}

enum FifoEnd {
    /// `unread_bytes` were left by earlier writers.
    Reader { unread_bytes: u64 },
    /// `closes` is an epoll instance with an event for each time that the last reader closes.
    Writer { closes: OwnedFd },
}

impl FifoOpen {
    pub(crate) fn new(fd: i32, file: OwnedFd, flags: i32) -> Option<Self> {
        let end = if flags & libc::O_ACCMODE == libc::O_RDONLY {
            FifoEnd::Reader { unread_bytes: ioctl_fionread(&file).ok()? }
        } else {
            let closes = epoll::create(epoll::CreateFlags::CLOEXEC).ok()?;
            epoll::add(&closes, &file, epoll::EventData::new_u64(0), EventFlags::ET).ok()?;
            take_event(&closes);
            FifoEnd::Writer { closes }
        };
        Some(Self { fd, file, flags, end })
    }

    /// Returns true if the other end has been opened, even if it has been closed again.
    fn has_peer(&self) -> bool {
        // `POLLHUP` for a reader whose writers have all closed, `POLLERR` for a writer without readers.
        let is_alone = has_events([(&self.file, EventFlags::empty())]);
        match &self.end {
            FifoEnd::Writer { closes } => !is_alone || take_event(closes),
            FifoEnd::Reader { .. } if is_alone => true,
            FifoEnd::Reader { unread_bytes } => match ioctl_fionread(&self.file) {
                Ok(0) => rustix::io::read(&self.file, &mut [0_u8; 1]) == Err(Errno::AGAIN),
                bytes => bytes.is_ok_and(|bytes| bytes > *unread_bytes),
            },
        }
    }
}

impl<C> Scheduler<C> {
    /// Completes the opens whose FIFO has been opened at the other end.
    pub(crate) fn complete_fifo_opens(&mut self, processes: &Processes) {
        let has_peer = |thread: &ThreadId| {
            self.threads[*thread].fifo_open.as_ref().is_some_and(FifoOpen::has_peer)
        };
        for thread in Vec::from_iter(self.live_threads.iter().copied().filter(has_peer)) {
            let Some(open) = self.threads[thread].fifo_open.take() else { continue };
            let FifoOpen { fd, file, flags, .. } = open;
            let _ = rustix::io::ioctl_fionbio(&file, false); // cannot fail for a FIFO
            if flags & libc::O_CLOEXEC == 0 {
                self.inject_syscall(thread, libc::SYS_fcntl, [fd as u64, libc::F_SETFD as u64, 0]);
            }
            self.complete_syscall(processes, thread, fd.into());
        }
    }

    /// Closes the fd of an open that a signal interrupts.
    pub(super) fn cancel_fifo_open(&mut self, thread: ThreadId) {
        if let Some(open) = self.threads[thread].fifo_open.take() {
            self.inject_syscall(thread, libc::SYS_close, [open.fd as u64]);
        }
    }

    /// Hides from waiting writers that the simulator has just closed a reader of its own.
    pub(crate) fn discard_fifo_closes(&self) {
        for thread in &self.live_threads {
            if let Some(FifoOpen { end: FifoEnd::Writer { closes }, .. }) =
                self.threads[*thread].fifo_open.as_ref()
            {
                take_event(closes);
            }
        }
    }
}

/// Returns true if an epoll instance had an event.
fn take_event(epoll: &OwnedFd) -> bool {
    let mut buffer = [MaybeUninit::uninit(); 1];
    epoll::wait(epoll, &mut buffer, Some(&Timespec::default()))
        .is_ok_and(|(events, _)| !events.is_empty())
}
