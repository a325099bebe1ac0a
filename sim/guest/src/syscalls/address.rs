//! Reads and writes socket addresses in guest memory. The simulated network is IPv4-only. IPv6
//! sockets are dual-stack as on Linux, and see IPv4-mapped addresses such as `::ffff:10.0.0.2`.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddrV4};

use squall_host::net::LOCALHOST_V6;

use crate::sockets::{GuestSocket, to_v6};
use crate::tracee;

/// Size of `struct sockaddr_storage`, in bytes.
const ADDRESS_MAX: u32 = 128;

/// Reads the address to which a socket binds.
pub(super) fn read_local(
    tid: i32,
    sockaddr: (u64, u64),
    socket: &GuestSocket,
) -> Result<SocketAddrV4, i32> {
    let (ip, port) = read(tid, sockaddr, socket, !socket.is_ipv6)?;
    Ok(SocketAddrV4::new(to_v4(ip).ok_or(libc::EADDRNOTAVAIL)?, port))
}

/// Reads the address to which a socket connects or sends. A wildcard address means the loopback
/// address of its family.
pub(super) fn read_destination(
    tid: i32,
    sockaddr: (u64, u64),
    socket: &GuestSocket,
) -> Result<SocketAddrV4, i32> {
    let (ip, port) = read(tid, sockaddr, socket, !socket.is_ipv6 || socket.is_udp())?;
    let ip = match ip {
        IpAddr::V4(Ipv4Addr::UNSPECIFIED) => Ipv4Addr::LOCALHOST,
        IpAddr::V6(Ipv6Addr::UNSPECIFIED) => LOCALHOST_V6,
        _ => to_v4(ip).ok_or(libc::ENETUNREACH)?,
    };
    Ok(SocketAddrV4::new(ip, port))
}

/// Returns true if the family of an address is `AF_UNSPEC`, with which `connect` disconnects.
pub(super) fn is_unspecified(tid: i32, (pointer, length): (u64, u64)) -> bool {
    length >= 2 && tracee::read(tid, pointer, 2) == [0, 0]
}

/// Writes a socket address, truncated to the guest's buffer, and its full length.
pub(super) fn write(
    tid: i32,
    pointer: u64,
    length_pointer: u64,
    (address, is_ipv6): (SocketAddrV4, bool),
) -> Result<(), i32> {
    let (family, size) = if is_ipv6 { (libc::AF_INET6, 28) } else { (libc::AF_INET, 16) };
    let mut bytes = [(family as u16).to_ne_bytes(), address.port().to_be_bytes()].concat();
    if is_ipv6 {
        bytes.extend([0; 4]);
        bytes.extend(to_v6(*address.ip()).octets());
    } else {
        bytes.extend(address.ip().octets());
    }
    bytes.resize(size, 0);
    write_bytes(tid, pointer, length_pointer, &bytes)
}

/// Reads the size of a guest's buffer from a `socklen_t`.
pub(super) fn read_length(tid: i32, pointer: u64) -> Result<usize, i32> {
    let length = tracee::read_u32(tid, pointer).ok_or(libc::EFAULT)?;
    usize::try_from(length as i32).map_err(|_| libc::EINVAL)
}

fn write_bytes(tid: i32, pointer: u64, length_pointer: u64, bytes: &[u8]) -> Result<(), i32> {
    let capacity = read_length(tid, length_pointer)?;
    let is_written = tracee::try_write(tid, pointer, &bytes[..bytes.len().min(capacity)])
        && tracee::try_write(tid, length_pointer, &(bytes.len() as u32).to_ne_bytes());
    is_written.then_some(()).ok_or(libc::EFAULT)
}

/// Writes a `sockaddr_nl` (netlink(7)). The kernel's port ID is 0.
pub(super) fn write_netlink_address(tid: i32, pointer: u64, length_pointer: u64, port: u32) {
    if pointer != 0 {
        let family = [libc::AF_NETLINK as u16, 0].map(u16::to_ne_bytes);
        let bytes = [family.as_flattened(), &port.to_ne_bytes(), &[0; 4]].concat();
        let _ = write_bytes(tid, pointer, length_pointer, &bytes); // an invalid buffer is not reported
    }
}

/// Reads a `sockaddr_in` or `sockaddr_in6` (ip(7), ipv6(7)) for a socket, and converts an
/// IPv4-mapped address to IPv4. Returns an errno for any other address.
fn read(
    tid: i32,
    (pointer, length): (u64, u64),
    socket: &GuestSocket,
    takes_ipv4: bool,
) -> Result<(IpAddr, u16), i32> {
    let length = Some(length as u32).filter(|it| *it <= ADDRESS_MAX).ok_or(libc::EINVAL)? as usize;
    let bytes = tracee::read(tid, pointer, length);
    if bytes.len() < length {
        return Err(libc::EFAULT);
    }
    let [family, _, port_high, port_low, a, b, c, d, rest @ ..] = &bytes[..] else {
        return Err(libc::EINVAL);
    };
    let ip = match (i32::from(*family), rest.first_chunk::<16>()) {
        _ if rest.len() < 8 => return Err(libc::EINVAL),
        (libc::AF_INET, _) if takes_ipv4 => IpAddr::from([*a, *b, *c, *d]),
        (libc::AF_UNSPEC, _) if !socket.is_ipv6 => IpAddr::from([*a, *b, *c, *d]),
        (_, None) if socket.is_ipv6 => return Err(libc::EINVAL),
        (libc::AF_INET6, Some(ip)) if socket.is_ipv6 => IpAddr::from(*ip).to_canonical(),
        _ => return Err(libc::EAFNOSUPPORT),
    };
    Ok((ip, u16::from_be_bytes([*port_high, *port_low])))
}

/// Returns the address on the simulated network, if there is one.
fn to_v4(ip: IpAddr) -> Option<Ipv4Addr> {
    match ip {
        IpAddr::V4(ip) => Some(ip),
        IpAddr::V6(Ipv6Addr::UNSPECIFIED) => Some(Ipv4Addr::UNSPECIFIED),
        IpAddr::V6(Ipv6Addr::LOCALHOST) => Some(LOCALHOST_V6),
        IpAddr::V6(_) => None,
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
            assert_eq!(to_v4(v6.to_canonical()).unwrap().to_string(), v4);
            assert_eq!(to_v6(v4.parse().unwrap()), v6);
        }
        assert_eq!(to_v4("2001:db8::1".parse().unwrap()), None);
    }
}
