//! nftables rules in the network namespaces of containers.
//!
//! Packets are dropped at the receiver, so the sender gets no error. Packets to a client, which has
//! no namespace of its own, are dropped at the sender. The rules disappear with the container and
//! never affect the host. Delays are in `shape`.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::net::{IpAddr, SocketAddr};

use squall_fault::Link;

use crate::namespace::ContainerNetwork;

/// The link faults for packets to and from a container.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ContainerLinks {
    /// Links for incoming packets, by source address.
    pub from: BTreeMap<IpAddr, Link>,
    pub to: BTreeMap<IpAddr, Link>,
}

/// Loss probabilities are rounded to multiples of `1 / LOSS_RESOLUTION`.
const LOSS_RESOLUTION: u32 = 1_000_000;

/// How a container's traffic is blocked as a whole.
#[derive(Clone, Copy, Debug)]
pub enum TrafficBlock {
    None,
    /// All packets are dropped silently.
    DropAll,
    /// Incoming connections are refused, as if no process were listening.
    Reject,
}

/// Installs the drop rules for `links`. The error is a user-facing message.
pub(crate) async fn set_drop_rules(
    network: &ContainerNetwork,
    links: &ContainerLinks,
) -> Result<(), String> {
    nft(network, &table("squall", &drop_rules(links))).await
}

/// Blocks a machine's traffic, including the packets that it forwards.
pub async fn block_traffic(network: &ContainerNetwork, block: TrafficBlock) -> Result<(), String> {
    let body = match block {
        TrafficBlock::None => "",
        TrafficBlock::DropAll => {
            "chain in { type filter hook input priority -200; policy drop; }
             chain through { type filter hook forward priority -200; policy drop; }
             chain out { type filter hook output priority -200; policy drop; }"
        }
        TrafficBlock::Reject => {
            "chain in { type filter hook input priority -200;
               iifname != \"lo\" meta l4proto tcp reject with tcp reset
               iifname != \"lo\" reject
             }"
        }
    };
    nft(network, &table("squall_silence", body)).await
}

/// Redirects incoming connections to other ports, in the calling thread's network namespace.
pub(crate) fn redirect_ports(ports: &BTreeMap<u16, u16>) -> Result<(), String> {
    let mut body = "chain in { type nat hook prerouting priority -100;\n".to_owned();
    for (port, to) in ports {
        let _ = writeln!(body, "iifname != \"lo\" tcp dport {port} redirect to :{to}");
    }
    nft_here(&table("squall_http", &(body + "}")))
}

/// Redirects DNS queries for `server` to the port `to`, except those from the source port
/// `upstream_port`, in the calling thread's network namespace.
pub(crate) fn redirect_dns(server: SocketAddr, to: u16, upstream_port: u16) -> Result<(), String> {
    let family = if server.is_ipv4() { "ip" } else { "ip6" };
    let address = server.ip();
    let port = server.port();
    // Runs before Docker's own DNS rule, which has priority -100.
    let body = format!(
        "chain out {{ type nat hook output priority -110;
           {family} daddr {address} udp dport {port} udp sport != {upstream_port} redirect to :{to}
         }}"
    );
    nft_here(&table("squall_names", &body))
}

/// Returns an `nft -f` script that atomically replaces a table.
fn table(name: &str, body: &str) -> String {
    format!("table inet {name}\ndelete table inet {name}\ntable inet {name} {{\n{body}\n}}\n")
}

fn drop_rules(links: &ContainerLinks) -> String {
    let mut out = String::new();
    let chains = [("input", "saddr", &links.from), ("output", "daddr", &links.to)];
    for (hook, end, links) in chains {
        let _ =
            writeln!(out, "chain {hook} {{ type filter hook {hook} priority -150; policy accept;");
        for (address, link) in links {
            let family = if address.is_ipv4() { "ip" } else { "ip6" };
            let Some(loss) = loss_ppm(link) else { continue };
            let random_match = match loss {
                LOSS_RESOLUTION => String::new(),
                loss => format!("numgen random mod {LOSS_RESOLUTION} < {loss} "),
            };
            let _ = writeln!(out, "{family} {end} {address} {random_match}drop");
        }
        let _ = writeln!(out, "}}");
    }
    out
}

/// Returns a link's loss in packets per million, or `None` if it is zero.
fn loss_ppm(link: &Link) -> Option<u32> {
    let loss = match link.loss {
        _ if link.is_cut => 1.0,
        chance if chance.correlation == 0.0 && link.burst_loss.is_none() => chance.probability,
        _ => 0.0, // netem handles correlated loss, and all loss of a link with bursts
    };
    let loss = (loss.clamp(0.0, 1.0) * f64::from(LOSS_RESOLUTION)).round() as u32;
    (loss > 0).then_some(loss)
}

/// Resets every TCP connection between a namespace and these addresses, at both ends.
pub async fn reset(network: &ContainerNetwork, others: &[IpAddr]) -> Result<(), String> {
    for other in others {
        close(network, &["dst", &other.to_string()]).await?;
    }
    Ok(())
}

pub async fn reset_all(network: &ContainerNetwork) -> Result<(), String> {
    close(network, &["state", "connected"]).await
}

async fn close(network: &ContainerNetwork, filter: &[&str]) -> Result<(), String> {
    let command = ["ss", "--kill", "--tcp", "--no-header"];
    network.run(&[&command, filter].concat(), "").await.map(drop)
}

async fn nft(network: &ContainerNetwork, script: &str) -> Result<(), String> {
    network.run(&["nft", "-f", "-"], script).await.map(drop)
}

fn nft_here(script: &str) -> Result<(), String> {
    Ok(squall_subprocess::run(&["nft", "-f", "-"], script).map(drop)?)
}

#[cfg(test)]
mod tests {
    use squall_fault::link::{GilbertElliott, PacketProbability};

    use super::*;

    #[test]
    fn loss_of_a_link_with_bursts_is_left_to_netem() {
        let bursts =
            GilbertElliott { to_bad: 0.01, to_good: 0.1, loss_when_bad: 1.0, loss_when_good: 0.0 };
        let lossy = Link { loss: PacketProbability::independent(0.25), ..Link::default() };
        assert_eq!(loss_ppm(&lossy), Some(250_000));
        assert_eq!(loss_ppm(&Link { burst_loss: Some(bursts), ..lossy }), None);
    }

    #[test]
    fn firewall_rules_drop_all_packets_on_a_cut_link_and_some_on_a_lossy_link() {
        let near = IpAddr::from([172, 18, 0, 2]);
        let far = IpAddr::from([172, 18, 0, 3]);
        let cut = Link { is_cut: true, ..Link::default() };
        let lossy = Link { loss: PacketProbability::independent(0.25), ..Link::default() };
        let links = ContainerLinks {
            from: [(near, cut), (far, lossy), (IpAddr::from([10, 0, 0, 1]), Link::default())]
                .into(),
            to: [(far, cut)].into(),
        };
        let script = drop_rules(&links);
        let drops: Vec<&str> = script.lines().filter(|line| line.ends_with("drop")).collect();
        assert_eq!(
            drops,
            [
                "ip saddr 172.18.0.2 drop",
                "ip saddr 172.18.0.3 numgen random mod 1000000 < 250000 drop",
                "ip daddr 172.18.0.3 drop",
            ]
        );
    }
}
