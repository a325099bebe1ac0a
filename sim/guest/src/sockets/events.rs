//! Tracks which sockets need relaying, using epoll for the guest side and wakers for the simulated
//! side.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::os::fd::OwnedFd;
use std::sync::Arc;
use std::task::{Context, Wake, Waker};

use futures::task::AtomicWaker;
use rustix::event::epoll::EventFlags;
use squall_host::Mutex;

use super::SocketId;
use crate::poller::{EventSource, Poller};

pub(super) struct ReadySockets {
    poller: Arc<Poller>,
    woken: Arc<WokenSockets>,
}

#[derive(Default)]
struct WokenSockets {
    sockets: Mutex<BTreeSet<SocketId>>,
    task: AtomicWaker,
}

struct SocketWaker {
    id: SocketId,
    woken: Arc<WokenSockets>,
}

impl Wake for SocketWaker {
    fn wake(self: Arc<Self>) {
        self.woken.sockets.lock().insert(self.id);
        self.woken.task.wake();
    }
}

impl ReadySockets {
    pub(super) fn new(poller: Arc<Poller>) -> Self {
        Self { poller, woken: Arc::default() }
    }

    /// Returns the waker that the simulated host uses for this socket.
    pub(super) fn waker(&self, id: SocketId) -> Waker {
        let woken = self.woken.clone();
        Waker::from(Arc::new(SocketWaker { id, woken }))
    }

    /// Registers the simulator's end of a socket pair for edge-triggered events.
    pub(super) fn watch(&self, ours: &OwnedFd, id: SocketId) -> io::Result<()> {
        let events = EventFlags::IN | EventFlags::OUT | EventFlags::RDHUP | EventFlags::PRI;
        self.poller.watch(ours, EventSource::Socket(id), events)
    }

    /// Checks for events on the guest side.
    pub(super) fn poll(&self) {
        self.poller.poll();
    }

    /// Marks a socket as needing to be relayed.
    pub(super) fn mark_ready(&self, id: SocketId) {
        self.woken.sockets.lock().insert(id);
    }

    /// Returns the sockets that became ready since the last call, with the events that have been
    /// polled on our end. Later events on the simulated side wake the task.
    pub(super) fn take(&self, cx: &Context<'_>) -> BTreeMap<SocketId, EventFlags> {
        self.woken.task.register(cx.waker());
        let mut ready = std::mem::take(&mut self.poller.pending().sockets);
        for id in std::mem::take(&mut *self.woken.sockets.lock()) {
            ready.entry(id).or_insert(EventFlags::empty());
        }
        ready
    }
}
