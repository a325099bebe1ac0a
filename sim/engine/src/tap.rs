//! Lets a failpoint see the TCP data that arrives at a socket, and withhold it from the process.
//!
//! Data is held in the receive buffer. It is acknowledged, so nothing is retransmitted, and the
//! other direction of the connection is not affected.

use std::net::SocketAddr;
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;

use crate::control::HostId;

/// Receives the time since the start of the run, and data that no process has read yet. If it
/// returns a future, reads from that socket block until the future completes. The future runs on
/// the host of the root task.
pub type StreamTap =
    Box<dyn FnMut(Duration, &ReceivedData) -> Option<BoxFuture<'static, HoldEnd>> + Send>;

/// The next bytes of one direction of a TCP connection.
#[derive(Clone, Debug)]
pub struct ReceivedData {
    /// The hosts whose processes own the two sockets. They may share a network stack.
    pub sender: HostId,
    pub receiver: HostId,
    /// The address of the connection's initiator.
    pub client: SocketAddr,
    /// Whether the sender is the initiator.
    pub is_request: bool,
    /// Whether these are the first bytes in this direction.
    pub is_first: bool,
    /// Empty at the end of the stream, and when the connection fails.
    pub data: Bytes,
}

/// What happens to the data that was held.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HoldEnd {
    /// The process can read it. If the sender has been killed, it is discarded instead.
    Deliver,
    /// It is lost with all later data, as if the sender had never written it.
    Discard,
    /// It is lost, and the connection is reset at both ends.
    Reset,
}
