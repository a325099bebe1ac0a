//! Sets up the interfaces in a guest's network namespace. They carry no traffic, because guest
//! sockets use the simulated network.

use std::net::{IpAddr, Ipv4Addr};

use super::write_proc_setting;
use crate::netlink::{attribute, message};
use crate::sockets::interface::{ifreq, ifreq_with_address, mac_address};
use crate::spawn::SpawnPlan;

/// Brings up `lo` and a dummy `eth0` with the host's address, for programs that enumerate
/// interfaces.
pub(super) fn configure_interfaces(plan: &mut SpawnPlan, address: Option<IpAddr>) {
    let running = (libc::IFF_UP | libc::IFF_RUNNING) as u16;
    let flags = |name: &str| ifreq(name, &running.to_ne_bytes());
    write_proc_setting(plan, "/proc/sys/net/ipv6/conf/all/disable_ipv6", "1");
    let netlink = [libc::AF_NETLINK, libc::SOCK_RAW, libc::NETLINK_ROUTE].map(|word| word as u64);
    plan.attempt(libc::SYS_socket, netlink);
    let host_ip = match address {
        Some(IpAddr::V4(host_ip)) => host_ip,
        _ => Ipv4Addr::LOCALHOST,
    };
    let message = new_interface(host_ip);
    let length = message.len() as u64;
    let message = plan.add_bytes(message);
    plan.attempt_on_last_fd(libc::SYS_write, [0, message, length]);
    let any = [libc::AF_INET, libc::SOCK_DGRAM, 0].map(|word| word as u64);
    plan.attempt(libc::SYS_socket, any);
    let up = plan.add_bytes(flags("lo"));
    plan.attempt_on_last_fd(libc::SYS_ioctl, [0, libc::SIOCSIFFLAGS, up]);
    if let Some(IpAddr::V4(address)) = address {
        let request = plan.add_bytes(ifreq_with_address("eth0", address));
        let mask = plan.add_bytes(ifreq_with_address("eth0", Ipv4Addr::new(255, 255, 0, 0)));
        let up = plan.add_bytes(flags("eth0"));
        plan.attempt_on_last_fd(libc::SYS_ioctl, [0, libc::SIOCSIFADDR, request]);
        plan.attempt_on_last_fd(libc::SYS_ioctl, [0, libc::SIOCSIFNETMASK, mask]);
        plan.attempt_on_last_fd(libc::SYS_ioctl, [0, libc::SIOCSIFFLAGS, up]);
    }
}

/// Returns the rtnetlink(7) message that creates `eth0` as a dummy link with the host's MAC
/// address.
fn new_interface(host_ip: Ipv4Addr) -> Vec<u8> {
    let body = [
        vec![0; 16], // struct ifinfomsg, all defaults
        attribute(libc::IFLA_IFNAME, b"eth0\0"),
        attribute(libc::IFLA_ADDRESS, &mac_address(host_ip)),
        attribute(libc::IFLA_LINKINFO, &attribute(libc::IFLA_INFO_KIND, b"dummy")),
    ]
    .concat();
    let flags = libc::NLM_F_REQUEST | libc::NLM_F_CREATE;
    message(libc::RTM_NEWLINK, flags, (0, 0), &body)
}
