//! Network events as typed values, for causal analysis such as request tracing.
//!
//! An observer receives events in addition to the trace, and does not affect the run. The events of
//! one host are reported in the order in which they occur, so whatever a task does after a read may
//! depend on that read.

use std::io;
use std::net::{IpAddr, SocketAddr};

use tokio::task;

use crate::control::HostId;
use crate::kernel::packet::{ArpOperation, Packet, PacketBody};

pub type NetworkObserver = Box<dyn FnMut(&NetworkEvent<'_>) + Send>;

#[derive(Clone, Debug)]
pub struct NetworkEvent<'a> {
    /// Virtual nanoseconds since the start of the run.
    pub at_ns: u64,
    /// The host on which the event occurred. If hosts share a network stack, this is the stack's
    /// owner.
    pub host: HostId,
    pub what: NetworkEventKind<'a>,
}

#[derive(Clone, Debug)]
pub enum NetworkEventKind<'a> {
    /// The named host has this address from now on.
    Address(&'a str, IpAddr),
    /// A process made a socket call.
    Call(SocketCall),
    /// The data of the preceding read or write call on a TCP connection. One read may be reported
    /// in several parts, none of them empty.
    Payload(SocketCall, &'a [u8]),
    Sent(TracedPacket<'a>),
    /// A packet was dropped, either at the sender or at the receiver.
    Lost(TracedPacket<'a>),
    Delivered(TracedPacket<'a>),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SocketCall {
    /// The calling task, or `None` if the process is exiting.
    pub task: Option<task::Id>,
    /// The local address of the connection.
    pub local: SocketAddr,
    pub remote: SocketAddr,
    pub operation: SocketOperation,
}

/// A socket operation, or a result that it returned to the process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SocketOperation {
    Connect,
    /// The process accepted an incoming connection.
    Accept,
    Write,
    Read,
    /// A read returned end of file.
    ReadEnd,
    /// A call returned a connection error.
    Fail(io::ErrorKind),
    /// The process closed the socket.
    Close,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TracedPacket<'a> {
    pub source: SocketAddr,
    pub target: SocketAddr,
    pub kind: PacketKind,
    /// The TCP sequence number of the packet's data.
    pub sequence: u64,
    /// The time at which the sender created the packet. Together with the other fields, it
    /// identifies the packet.
    pub created_ns: u64,
    pub data: &'a [u8],
    pub tcp: TcpControl,
}

/// The remaining header fields of a TCP segment. Other packets have the default.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct TcpControl {
    /// The acknowledgement number, if the ACK flag is set.
    pub acknowledged: Option<u64>,
    pub window_bytes: u32,
    /// The FIN flag, which a segment with data can also have.
    pub is_fin: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum PacketKind {
    Syn,
    SynAck,
    Data,
    Fin,
    /// TCP RST: the connection was refused or no longer exists.
    Reset,
    /// A TCP ACK without data.
    Ack,
    Datagram,
    /// The ICMP error for a datagram to a closed port.
    PortUnreachable,
    ArpRequest,
    /// An ARP reply.
    ArpReply,
}

impl<'a> From<&'a Packet> for TracedPacket<'a> {
    fn from(packet: &'a Packet) -> Self {
        let (kind, sequence, created_ns, data): (_, _, _, &[u8]) = match &packet.body {
            PacketBody::Tcp(segment) => {
                let flags = segment.flags;
                let kind = if flags.rst {
                    PacketKind::Reset
                } else if flags.syn && flags.ack {
                    PacketKind::SynAck
                } else if flags.syn {
                    PacketKind::Syn
                } else if !segment.data.is_empty() {
                    PacketKind::Data
                } else if flags.fin {
                    PacketKind::Fin
                } else {
                    PacketKind::Ack
                };
                (kind, segment.sequence, segment.sent_ns, &segment.data)
            }
            PacketBody::Udp { data, .. } => (PacketKind::Datagram, 0, 0, data),
            PacketBody::PortUnreachable => (PacketKind::PortUnreachable, 0, 0, &[]),
            PacketBody::Arp(ArpOperation::Request) => (PacketKind::ArpRequest, 0, 0, &[]),
            PacketBody::Arp(ArpOperation::Reply) => (PacketKind::ArpReply, 0, 0, &[]),
        };
        let tcp = match &packet.body {
            PacketBody::Tcp(segment) => TcpControl {
                acknowledged: segment.flags.ack.then_some(segment.acknowledged),
                window_bytes: segment.window,
                is_fin: segment.flags.fin,
            },
            _ => TcpControl::default(),
        };
        Self { source: packet.source, target: packet.target, kind, sequence, created_ns, data, tcp }
    }
}
