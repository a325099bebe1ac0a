//! Reports received data to the tap, and withholds it from the process. See [`crate::tap`].

use bytes::Bytes;

use super::super::StackOutput;
use super::{TcpConnection, wake};
use crate::control::HostId;
use crate::tap::{HoldEnd, ReceivedData};

/// Whether the process can read the data that arrives.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Delivery {
    #[default]
    Normal,
    Held,
    Discarded,
}

impl TcpConnection {
    pub(crate) fn hold(&mut self) {
        self.delivery = Delivery::Held;
    }

    /// Does nothing if no data is held.
    pub(crate) fn end_hold(&mut self, end: HoldEnd, io: &mut StackOutput) {
        if self.delivery != Delivery::Held {
            return;
        }
        self.delivery = Delivery::Normal;
        if end != HoldEnd::Deliver {
            self.received.clear();
            (self.delivery, self.received_length) = (Delivery::Discarded, 0);
        }
        if end == HoldEnd::Reset {
            self.abort(io);
            self.fail(libc::ECONNRESET, io);
        }
        wake(&mut self.read_waker, io);
    }

    /// Reports the data that starts at `receive_next`, if there is a tap.
    pub(super) fn report_received(&self, data: &Bytes, io: &mut StackOutput) {
        let Some(received) = &mut io.received else { return };
        let is_request = self.requested_peer.is_none();
        let data = ReceivedData {
            sender: HostId(self.peer_owner),
            receiver: HostId(self.id.owner),
            client: if is_request { self.ends.1 } else { self.ends.0 },
            is_request,
            is_first: self.receive_next == 1,
            data: data.clone(),
        };
        received.push((self.id, data));
    }
}
