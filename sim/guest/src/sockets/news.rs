//! Which sockets have something to be passed on: told by the kernel for the guest's side, by wakers for the host's.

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

/// Events that are asked for at once.
const EVENTS: usize = 256;

pub(super) struct ReadySockets {
    kernel: OwnedFd,
    heard: Arc<Heard>,
}

#[derive(Default)]
struct Heard {
    sockets: Mutex<BTreeSet<SocketId>>,
    task: AtomicWaker,
}

struct Bell {
    id: SocketId,
    heard: Arc<Heard>,
}

impl Wake for Bell {
    fn wake(self: Arc<Self>) {
        self.heard.sockets.lock().insert(self.id);
        self.heard.task.wake();
    }
}

impl ReadySockets {
    pub(super) fn new() -> io::Result<Self> {
        Ok(Self { kernel: epoll::create(epoll::CreateFlags::CLOEXEC)?, heard: Arc::default() })
    }

    /// Whom the host wakes for a socket.
    pub(super) fn waker(&self, id: SocketId) -> Waker {
        let heard = self.heard.clone();
        Waker::from(Arc::new(Bell { id, heard }))
    }

    /// Hears of everything that changes on our end of a socket.
    pub(super) fn watch(&self, ours: &OwnedFd, id: SocketId) -> io::Result<()> {
        let all = EventFlags::IN | EventFlags::OUT | EventFlags::RDHUP | EventFlags::ET;
        let data = epoll::EventData::new_u64(id);
        Ok(epoll::add(&self.kernel, ours, data, all)?)
    }

    /// Something must be done with a socket.
    pub(super) fn tell(&self, id: SocketId) {
        self.heard.sockets.lock().insert(id);
    }

    /// The sockets since the last look, in order, and whether the guest has closed them. Later news wake the task.
    pub(super) fn take(&self, cx: &Context<'_>) -> BTreeMap<SocketId, bool> {
        self.heard.task.register(cx.waker());
        let told = std::mem::take(&mut *self.heard.sockets.lock());
        let mut news: BTreeMap<_, _> = told.into_iter().map(|id| (id, false)).collect();
        loop {
            let events = events(&self.kernel);
            for event in &events {
                let (id, flags) = (event.data.u64(), event.flags);
                *news.entry(id).or_default() |= flags.contains(EventFlags::HUP);
            }
            if events.len() < EVENTS {
                return news;
            }
        }
    }
}

/// What there is in an epoll set by now, up to [`EVENTS`].
pub(crate) fn events(set: &OwnedFd) -> Vec<epoll::Event> {
    let mut room = [MaybeUninit::uninit(); EVENTS]; // most looks find nothing, and need no allocation
    let found = epoll::wait(set, &mut room, Some(&Timespec::default()));
    found.map(|(events, _)| events.to_vec()).unwrap_or_default()
}
