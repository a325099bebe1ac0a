//! The events of a guest at which a failpoint can fire, and the interface through which a platform
//! observes them.

use std::net::SocketAddrV4;

use squall_fault::failpoint::{SyscallClass, SyscallEdge};
use tokio::sync::oneshot;

/// Receives the events of one guest. Observing them does not change the guest's behaviour.
pub trait EventObserver: Send + Sync {
    /// Returns true if events are needed now. The guest then stops at every syscall, which is slow.
    fn is_active(&self) -> bool;

    /// Returns true if a failpoint waits for a log line. Only then are the lines of commands reported.
    fn has_log_failpoint(&self) -> bool;

    /// Handles an event, and returns the failpoints that it triggers.
    fn observe(&self, event: GuestEvent<'_>) -> Vec<EventHold>;

    /// Returns true if file writes are needed now, at the same cost as events.
    fn needs_writes(&self) -> bool;

    /// Handles a completed write to a file. `data` copies the written bytes from the guest.
    fn observe_write(&self, path: &str, data: &dyn Fn() -> Vec<u8>);
}

#[derive(Clone, Copy, Debug)]
pub enum GuestEvent<'a> {
    Syscall(SyscallEdge, &'a SyscallEvent),
    /// A line on the container's stdout or stderr.
    Line(&'a str),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SyscallEvent {
    /// A syscall on the file with this path.
    File(SyscallClass, String),
    /// A write to a connected socket.
    Send { local_port: u16, peer: SocketAddrV4 },
}

/// Blocks a guest at an event until the sender of `release` is dropped.
#[derive(Debug)]
pub struct EventHold {
    pub release: oneshot::Receiver<()>,
    /// Whether only the calling thread is blocked, instead of all threads.
    pub is_thread_only: bool,
}
