//! A guest's emulated network interfaces: `lo`, and `eth0` with the simulated host's address.

use std::net::Ipv4Addr;

/// Start of the range of ioctl(2) requests for network interfaces (netdevice(7)).
pub(crate) const FIRST_IOCTL: u32 = libc::SIOCGIFNAME as u32;
pub(crate) const LAST_IOCTL: u32 = libc::SIOCSIFTXQLEN as u32;

/// Size of `struct ifreq`, which starts with the interface name.
pub(crate) const IFREQ_SIZE: usize = 40;
const NAME: usize = 16;

/// Prefix length of the `eth0` subnet.
pub(super) const PREFIX: u8 = 16;
/// Transmit queue length, in packets.
pub(super) const TX_QUEUE_LEN: u32 = 1_000;

pub(super) struct NetworkInterface {
    pub(super) index: u32,
    pub(super) name: &'static str,
    pub(super) kind: u16,
    pub(super) flags: i32,
    pub(super) mtu: u32,
    /// The MAC address and the broadcast MAC address.
    pub(super) hardware: [[u8; 6]; 2],
    pub(super) address: Ipv4Addr,
    pub(super) prefix: u8,
    pub(super) scope: u8,
}

/// Derives a MAC address from an IP address, as Docker does.
pub(crate) fn mac_address(host_ip: Ipv4Addr) -> [u8; 6] {
    let [a, b, c, d] = host_ip.octets();
    [0x02, 0x42, a, b, c, d]
}

pub(super) fn with_host_part(host_ip: Ipv4Addr, last: [u8; 2]) -> Ipv4Addr {
    let [a, b, ..] = host_ip.octets();
    Ipv4Addr::new(a, b, last[0], last[1])
}

/// Returns the default gateway of the subnet.
pub(super) fn gateway(host_ip: Ipv4Addr) -> Ipv4Addr {
    with_host_part(host_ip, [0, 1])
}

pub(super) fn links(host_ip: Ipv4Addr) -> Vec<NetworkInterface> {
    let up = libc::IFF_UP | libc::IFF_RUNNING | libc::IFF_LOWER_UP;
    let lo = NetworkInterface {
        index: 1,
        name: "lo",
        kind: libc::ARPHRD_LOOPBACK,
        flags: up | libc::IFF_LOOPBACK,
        mtu: 65_536,
        hardware: [[0; 6]; 2],
        address: Ipv4Addr::LOCALHOST,
        prefix: 8,
        scope: libc::RT_SCOPE_HOST,
    };
    let eth0 = (!host_ip.is_loopback()).then(|| NetworkInterface {
        index: 2,
        name: "eth0",
        kind: libc::ARPHRD_ETHER,
        flags: up | libc::IFF_BROADCAST | libc::IFF_MULTICAST,
        mtu: 1_500,
        hardware: [mac_address(host_ip), [0xff; 6]],
        address: host_ip,
        prefix: PREFIX,
        scope: 0,
    });
    [lo].into_iter().chain(eth0).collect()
}

/// Encodes a `struct ifreq`.
pub(crate) fn ifreq(name: &str, value: &[u8]) -> Vec<u8> {
    let mut request = name.as_bytes().to_vec();
    request.resize(NAME, 0);
    request.extend(value);
    request.resize(IFREQ_SIZE, 0);
    request
}

pub(crate) fn ifreq_with_address(name: &str, address: Ipv4Addr) -> Vec<u8> {
    let family = [libc::AF_INET as u16, 0].map(u16::to_ne_bytes);
    ifreq(name, &[family.as_flattened(), &address.octets()].concat())
}

/// Handles an ioctl on one interface. Returns the resulting `struct ifreq` or an errno.
pub(crate) fn handle_ioctl(host_ip: Ipv4Addr, request: u64, input: &[u8]) -> Result<Vec<u8>, i32> {
    let (name, value) = input.split_at_checked(NAME).ok_or(libc::EFAULT)?;
    let name = name.split(|byte| *byte == 0).next().unwrap_or_default();
    let index = value.first_chunk().map_or(0, |index| u32::from_ne_bytes(*index));
    let is_selected = |link: &NetworkInterface| match request {
        libc::SIOCGIFNAME => link.index == index,
        _ => link.name.as_bytes() == name,
    };
    let link = links(host_ip).into_iter().find(is_selected).ok_or(libc::ENODEV)?;
    let mask = u32::MAX << (32 - link.prefix);
    let with_value = |value: &[u8]| ifreq(link.name, value);
    let with_address = |address| ifreq_with_address(link.name, address);
    Ok(match request {
        libc::SIOCGIFNAME | libc::SIOCGIFINDEX => with_value(&link.index.to_ne_bytes()),
        libc::SIOCGIFFLAGS => with_value(&(link.flags as u16).to_ne_bytes()),
        libc::SIOCGIFADDR | libc::SIOCGIFDSTADDR => with_address(link.address),
        libc::SIOCGIFNETMASK => with_address(mask.into()),
        libc::SIOCGIFBRDADDR if link.scope == libc::RT_SCOPE_HOST => {
            with_address(Ipv4Addr::UNSPECIFIED)
        }
        libc::SIOCGIFBRDADDR => with_address(with_host_part(host_ip, [255; 2])),
        libc::SIOCGIFMETRIC => with_value(&[]),
        libc::SIOCGIFMTU => with_value(&link.mtu.to_ne_bytes()),
        libc::SIOCGIFTXQLEN => with_value(&TX_QUEUE_LEN.to_ne_bytes()),
        libc::SIOCGIFHWADDR => {
            with_value(&[&link.kind.to_ne_bytes()[..], &link.hardware[0]].concat())
        }
        _ => return Err(libc::EPERM), // interfaces cannot be modified
    })
}

/// Returns all interfaces with their addresses, in the format of `SIOCGIFCONF`.
pub(crate) fn ifconf(host_ip: Ipv4Addr) -> Vec<u8> {
    let links = links(host_ip).into_iter();
    links.flat_map(|link| ifreq_with_address(link.name, link.address)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ioctl_finds_interface_by_name_and_index() {
        let host_ip = Ipv4Addr::new(172, 18, 0, 3);
        let ioctl = |request, input: Vec<u8>| handle_ioctl(host_ip, request, &input);
        let by_number = [vec![0; NAME], 2_u32.to_ne_bytes().to_vec()].concat();
        let found = ioctl(libc::SIOCGIFNAME, by_number).unwrap();
        assert!(found.starts_with(b"eth0\0"));
        let mask = ioctl(libc::SIOCGIFNETMASK, found.clone()).unwrap();
        assert_eq!(mask[20..24], [255, 255, 0, 0]);
        assert_eq!(ioctl(libc::SIOCSIFFLAGS, found), Err(libc::EPERM));
        assert_eq!(ioctl(libc::SIOCGIFMTU, ifreq("eth1", &[])), Err(libc::ENODEV));
        assert_eq!(ifconf(host_ip).len(), 2 * IFREQ_SIZE);
    }
}
