//! Reads and writes socket addresses in guest memory. The simulated network is IPv4-only. IPv6
//! sockets are dual-stack as on Linux, and see IPv4-mapped addresses such as `::ffff:10.0.0.2`.

use std::net::{Ipv4Addr, Ipv6Addr, SocketAddrV4};

use crate::sockets::{LOCALHOST_V6, to_v6};
use crate::tracee;

/// Reads a `sockaddr_in` or `sockaddr_in6` (ip(7), ipv6(7)). Returns an errno for any other
/// address.
pub(super) fn read(tid: i32, (at, length): (u64, u64)) -> Result<SocketAddrV4, i32> {
    let bytes = tracee::read(tid, at, length.min(28) as usize);
    let [family, _, port_high, port_low, rest @ ..] = &bytes[..] else {
        return Err(libc::EINVAL);
    };
    let ip = match (i32::from(*family), rest) {
        (libc::AF_INET, [a, b, c, d, zeros @ ..]) if zeros.len() >= 8 => {
            Ipv4Addr::new(*a, *b, *c, *d)
        }
        (libc::AF_INET, _) => return Err(libc::EINVAL),
        (libc::AF_INET6, [_, _, _, _, ip @ ..]) => {
            let ip = ip.first_chunk::<16>().ok_or(libc::EINVAL)?;
            from_v6(Ipv6Addr::from(*ip)).ok_or(libc::ENETUNREACH)?
        }
        _ => return Err(libc::EAFNOSUPPORT),
    };
    let port = u16::from_be_bytes([*port_high, *port_low]);
    Ok(SocketAddrV4::new(ip, port))
}

/// Writes a socket address, truncated to the guest's buffer, and its full length.
pub(super) fn write(tid: i32, at: u64, length_at: u64, (address, is_ipv6): (SocketAddrV4, bool)) {
    if at == 0 {
        return;
    }
    let (family, size) = if is_ipv6 { (libc::AF_INET6, 28) } else { (libc::AF_INET, 16) };
    let mut bytes = [(family as u16).to_ne_bytes(), address.port().to_be_bytes()].concat();
    if is_ipv6 {
        bytes.extend([0; 4]);
        bytes.extend(to_v6(*address.ip()).octets());
    } else {
        bytes.extend(address.ip().octets());
    }
    bytes.resize(size, 0);
    write_bytes(tid, at, length_at, &bytes);
}

/// Writes the `IP_PKTINFO` control message of a datagram: its arrival interface and destination
/// address. `place` and `room` are `msg_control` and `msg_controllen` of the `struct msghdr`.
pub(super) fn write_pktinfo(
    tid: i32,
    (header, [place, room]): (u64, [u64; 2]),
    (from, own): (Ipv4Addr, Ipv4Addr),
    is_ipv6: bool,
) {
    let to = if from.is_loopback() { from } else { own };
    let is_from_here = from.is_loopback() || from == own;
    let index = (if is_from_here { 1_u32 } else { 2 }).to_ne_bytes();
    let (level, kind, about) = if is_ipv6 {
        let about = [&to_v6(to).octets()[..], &index].concat();
        (libc::IPPROTO_IPV6, libc::IPV6_PKTINFO, about)
    } else {
        let about = [index, to.octets(), to.octets()].concat();
        (libc::IPPROTO_IP, libc::IP_PKTINFO, about)
    };
    // struct cmsghdr: length including the data, then level and type.
    let length = (16 + about.len()).to_ne_bytes();
    let names = [level, kind].map(i32::to_ne_bytes);
    let mut message = [&length[..], names.as_flattened(), &about].concat();
    message.resize(message.len().next_multiple_of(8), 0);
    if message.len() as u64 <= room {
        tracee::write(tid, place, &message);
        tracee::write_words(tid, header + 40, &[message.len() as u64]);
    }
}

fn write_bytes(tid: i32, at: u64, length_at: u64, bytes: &[u8]) {
    let length = bytes.len() as u32;
    let room = tracee::read_u32(tid, length_at).unwrap_or(length);
    tracee::write(tid, at, &bytes[..length.min(room) as usize]);
    tracee::write(tid, length_at, &length.to_ne_bytes());
}

/// Writes a `sockaddr_nl` (netlink(7)). The kernel's port ID is 0.
pub(super) fn write_netlink_address(tid: i32, at: u64, length_at: u64, port: u32) {
    if at != 0 {
        let family = [libc::AF_NETLINK as u16, 0].map(u16::to_ne_bytes);
        let bytes = [family.as_flattened(), &port.to_ne_bytes(), &[0; 4]].concat();
        write_bytes(tid, at, length_at, &bytes);
    }
}

fn from_v6(ip: Ipv6Addr) -> Option<Ipv4Addr> {
    match ip {
        Ipv6Addr::UNSPECIFIED => Some(Ipv4Addr::UNSPECIFIED),
        Ipv6Addr::LOCALHOST => Some(LOCALHOST_V6),
        _ => ip.to_ipv4_mapped(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ipv6_addresses_map_to_ipv4_and_back() {
        for (text, v4) in [("::", "0.0.0.0"), ("::1", "127.0.0.6"), ("::ffff:10.0.0.2", "10.0.0.2")]
        {
            let v6: Ipv6Addr = text.parse().unwrap();
            assert_eq!(from_v6(v6).unwrap().to_string(), v4);
            assert_eq!(to_v6(v4.parse().unwrap()), v6);
        }
        assert_eq!(from_v6("2001:db8::1".parse().unwrap()), None);
    }
}
