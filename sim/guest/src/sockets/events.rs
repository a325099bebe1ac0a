//! Tracks which sockets need relaying, using epoll for the guest side and wakers for the simulated
//! side.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::mem::MaybeUninit;
use std::os::fd::OwnedFd;
use std::sync::Arc;
use std::task::{Context, Wake, Waker};

use futures::task::AtomicWaker;
use rustix::event::epoll::EventFlags;
use rustix::event::{Timespec, epoll};
use squall_host::Mutex;

use super::SocketId;

/// Maximum number of events per `epoll_wait`.
const EVENTS_MAX: usize = 256;

pub(super) struct ReadySockets {
    kernel: OwnedFd,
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
    pub(super) fn new() -> io::Result<Self> {
        Ok(Self { kernel: epoll::create(epoll::CreateFlags::CLOEXEC)?, woken: Arc::default() })
    }

    /// Returns the waker that the simulated host uses for this socket.
    pub(super) fn waker(&self, id: SocketId) -> Waker {
        let heard = self.woken.clone();
        Waker::from(Arc::new(SocketWaker { id, woken: heard }))
    }

    /// Registers the simulator's end of a socket pair for edge-triggered events.
    pub(super) fn watch(&self, ours: &OwnedFd, id: SocketId) -> io::Result<()> {
        let all = EventFlags::IN | EventFlags::OUT | EventFlags::RDHUP | EventFlags::ET;
        let data = epoll::EventData::new_u64(id);
        Ok(epoll::add(&self.kernel, ours, data, all)?)
    }

    /// Marks a socket as needing to be relayed.
    pub(super) fn mark_ready(&self, id: SocketId) {
        self.woken.sockets.lock().insert(id);
    }

    /// Returns the sockets that became ready since the last call, and whether the guest has closed
    /// each. Later events wake the task.
    pub(super) fn take(&self, cx: &Context<'_>) -> BTreeMap<SocketId, bool> {
        self.woken.task.register(cx.waker());
        let reported = std::mem::take(&mut *self.woken.sockets.lock());
        let mut news: BTreeMap<_, _> = reported.into_iter().map(|id| (id, false)).collect();
        loop {
            let events = poll_events(&self.kernel);
            for event in &events {
                let (id, flags) = (event.data.u64(), event.flags);
                *news.entry(id).or_default() |= flags.contains(EventFlags::HUP);
            }
            if events.len() < EVENTS_MAX {
                return news;
            }
        }
    }
}

/// Returns up to [`EVENTS_MAX`] ready events of an epoll set, without blocking.
pub(crate) fn poll_events(set: &OwnedFd) -> Vec<epoll::Event> {
    let mut room = [MaybeUninit::uninit(); EVENTS_MAX]; // most polls find nothing, so avoid allocating
    let found = epoll::wait(set, &mut room, Some(&Timespec::default()));
    found.map(|(events, _)| events.to_vec()).unwrap_or_default()
}
