//! The ways in which a host depends on another, through which a fault can affect it.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// What a host did or observed in relation to a peer.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "snake_case")]
pub enum ContactKind {
    /// It sent a SYN, data or a datagram to a service port of the peer.
    Request,
    /// It received data on a connection that it had opened, or a datagram on an ephemeral port.
    Response,
    /// A packet between them was dropped, a datagram was refused, a connection was refused, reset
    /// or closed by the exit of the peer, or the peer's name did not resolve.
    Failure,
    /// Both mount the same shared volume.
    SharedVolume,
    /// It began to listen on a TCP port. The peer is the listening container of the host.
    Listen,
}
