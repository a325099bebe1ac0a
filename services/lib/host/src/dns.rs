//! Sends a single DNS query over UDP (RFC 1035), for programs with their own resolver: nginx's
//! `resolver`, HAProxy's `resolvers` and the simulator's `getaddrinfo`.
//!
//! Out of scope: caching, retries, search lists and TCP fallback, for which each caller has its own
//! rules.

use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::time::Duration;

use simple_dns::rdata::RData;
use simple_dns::{CLASS, Name, Packet, PacketFlag, QCLASS, QTYPE, Question, RCODE, TYPE};

use crate::net::Net;

/// A name server's response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DnsAnswer {
    /// The name's addresses, in the server's order.
    Addresses {
        /// The addresses; never empty.
        addresses: Vec<IpAddr>,
        /// The smallest TTL among the records, in seconds.
        ttl_s: u32,
    },
    /// The name does not exist (NXDOMAIN) or has no A records.
    NoSuchName,
    /// The server returned an error such as SERVFAIL or REFUSED.
    Failed(String),
}

/// Maximum response size. RFC 6891 recommends 1232 bytes to avoid UDP fragmentation.
const MESSAGE_MAX: usize = 1232;

/// Queries `server` for the A records of `name`. Responses that do not match the query are ignored.
///
/// # Errors
///
/// Returns `TimedOut` after `timeout`, `InvalidInput` for an invalid name, or a socket error.
pub async fn query(
    net: &Net,
    server: SocketAddr,
    name: &str,
    timeout: Duration,
) -> io::Result<DnsAnswer> {
    let any: IpAddr = match server {
        SocketAddr::V4(_) => Ipv4Addr::UNSPECIFIED.into(),
        SocketAddr::V6(_) => Ipv6Addr::UNSPECIFIED.into(),
    };
    let socket = net.udp(SocketAddr::new(any, 0))?;
    // As in glibc, each query uses a new port, so the id need not be random as well.
    let id = socket.local_addr()?.port();
    let question = encode_question(id, name)?;
    let exchange = async {
        socket.send_to(&question, server).await?;
        let mut buffer = [0; MESSAGE_MAX];
        loop {
            let (length, from) = socket.recv_from(&mut buffer).await?;
            if from != server {
                continue;
            }
            if let Some(answer) = decode_answer(id, &buffer[..length]) {
                return Ok(answer);
            }
        }
    };
    match tokio::time::timeout(timeout, exchange).await {
        Ok(answer) => answer,
        Err(_) => {
            Err(io::Error::new(io::ErrorKind::TimedOut, format!("{server}: no answer for {name}")))
        }
    }
}

fn encode_question(id: u16, name: &str) -> io::Result<Vec<u8>> {
    let invalid = |error| io::Error::new(io::ErrorKind::InvalidInput, format!("{name}: {error}"));
    let mut packet = Packet::new_query(id);
    packet.set_flags(PacketFlag::RECURSION_DESIRED);
    let qname = Name::new(name).map_err(invalid)?;
    packet.questions.push(Question::new(
        qname,
        QTYPE::TYPE(TYPE::A),
        QCLASS::CLASS(CLASS::IN),
        false,
    ));
    packet.build_bytes_vec().map_err(invalid)
}

fn decode_answer(id: u16, message: &[u8]) -> Option<DnsAnswer> {
    let packet = Packet::parse(message).ok()?;
    if packet.id() != id || !packet.has_flags(PacketFlag::RESPONSE) {
        return None;
    }
    match packet.rcode() {
        RCODE::NoError => {}
        RCODE::NameError => return Some(DnsAnswer::NoSuchName),
        other => return Some(DnsAnswer::Failed(format!("{other:?}"))),
    }
    let mut ttl_s = u32::MAX;
    let mut addresses = Vec::new();
    for record in &packet.answers {
        if let RData::A(a) = &record.rdata {
            addresses.push(IpAddr::from(Ipv4Addr::from(a.address)));
            ttl_s = ttl_s.min(record.ttl);
        }
    }
    Some(if addresses.is_empty() {
        DnsAnswer::NoSuchName
    } else {
        DnsAnswer::Addresses { addresses, ttl_s }
    })
}
