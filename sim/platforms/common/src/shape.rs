//! Delays, rate-limits and reorders packets with Linux traffic control in a container's network
//! namespace.
//!
//! Incoming packets are redirected through an `ifb` device, so the sender gets no local feedback.
//! Packets to a client are shaped on egress. In both directions, each peer address has its own
//! class with a netem and a tbf qdisc.

use std::collections::BTreeMap;
use std::fmt::Write;
use std::net::IpAddr;

use squall_fault::Link;
use squall_fault::link::{JitterDistribution, PacketProbability};

use crate::namespace::ContainerNetwork;
use crate::packets::{self, ContainerLinks};

/// Name of the `ifb` device for incoming packets.
const INBOUND: &str = "squall";

/// netem's queue limit in packets: one second at 10 Gbit/s.
const QUEUE_MAX_PACKETS: u32 = 1_000_000;

/// The `tc -batch` commands that shape all links of a container. If they are unchanged, `tc` need
/// not run again.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct TrafficShape {
    inbound: String,
    /// The commands for each device, with `DEV` as a placeholder for its name.
    outbound: String,
}

impl TrafficShape {
    fn from_links(links: &ContainerLinks) -> Self {
        Self {
            inbound: classes(INBOUND, "src", &links.from),
            outbound: classes("DEV", "dst", &links.to),
        }
    }

    /// Replaces the configuration `previous` with this one. The error is a user-facing message.
    async fn set(&self, network: &ContainerNetwork, previous: &Self) -> Result<(), String> {
        let devices = devices(&network.run(&["cat", "/proc/self/net/dev"], "").await?);
        let each = |command: &str| -> String {
            let commands = devices.iter().map(|device| command.replace("DEV", device));
            commands.collect()
        };
        let tc = async |commands: &str| network.run(&["tc", "-batch", "-"], commands).await;
        if !previous.inbound.is_empty() {
            tc(&each("qdisc del dev DEV ingress\n")).await?;
            network.run(&["ip", "link", "del", INBOUND], "").await?;
        }
        if !previous.outbound.is_empty() {
            tc(&each("qdisc del dev DEV root\n")).await?;
        }
        if !self.inbound.is_empty() {
            let added = format!("link add {INBOUND} type ifb\nlink set {INBOUND} up\n");
            network.run(&["ip", "-batch", "-"], &added).await?;
            let redirect = each(&format!(
                "qdisc add dev DEV handle ffff: ingress\n\
                 filter add dev DEV parent ffff: protocol all u32 match u32 0 0 action mirred egress redirect dev {INBOUND}\n"
            ));
            tc(&(self.inbound.clone() + &redirect)).await?;
        }
        if !self.outbound.is_empty() {
            tc(&each(&self.outbound)).await?;
        }
        Ok(())
    }
}

/// The link faults that are currently applied in a container's network namespace.
#[derive(Default)]
pub(crate) struct AppliedLinks {
    current: ContainerLinks,
    shape: TrafficShape,
}

impl AppliedLinks {
    /// Applies the changes needed to reach `wanted`. The error is a user-facing message.
    pub(crate) async fn reconcile(
        &mut self,
        network: &ContainerNetwork,
        wanted: ContainerLinks,
    ) -> Result<(), String> {
        if self.current == wanted {
            return Ok(());
        }
        packets::set_drop_rules(network, &wanted).await?;
        let shape = TrafficShape::from_links(&wanted);
        self.current = wanted;
        if shape != self.shape {
            let previous = std::mem::replace(&mut self.shape, shape);
            self.shape.set(network, &previous).await?;
        }
        Ok(())
    }
}

/// Parses `/proc/net/dev` and returns the devices other than loopback and Squall's `ifb`.
fn devices(text: &str) -> Vec<String> {
    let lines = text.lines();
    let names = lines.filter_map(|line| Some(line.split_once(':')?.0.trim()));
    let names = names.filter(|name| ![INBOUND, "lo"].contains(name));
    names.map(str::to_owned).collect()
}

/// Returns the commands that shape `links` on a device. `end` is `src` or `dst`.
fn classes(device: &str, end: &str, links: &BTreeMap<IpAddr, Link>) -> String {
    let mut out = String::new();
    let all = links.iter().map(|(address, link)| (address, netem(link), tbf(link)));
    let shaped = all.filter(|(_, netem, tbf)| !netem.is_empty() || !tbf.is_empty());
    for (number, (address, netem, tbf)) in (1_u32..).zip(shaped) {
        if number == 1 {
            let _ = writeln!(out, "qdisc add dev {device} root handle 1: htb");
        }
        let mut parent = format!("1:{number:x}");
        // The rate is high enough that the class itself is never the bottleneck.
        let _ = writeln!(
            out,
            "class add dev {device} parent 1: classid {parent} htb rate 100gbit quantum 60000"
        );
        if !netem.is_empty() {
            let handle = 0x1000 + number;
            let _ = writeln!(
                out,
                "qdisc add dev {device} parent {parent} handle {handle:x}: netem limit {QUEUE_MAX_PACKETS}{netem}"
            );
            parent = format!("{handle:x}:1");
        }
        if !tbf.is_empty() {
            let _ = writeln!(out, "qdisc add dev {device} parent {parent} tbf{tbf}");
        }
        let (protocol, ip, prefix) = match address {
            IpAddr::V4(_) => ("ip", "ip", 32),
            IpAddr::V6(_) => ("ipv6", "ip6", 128),
        };
        let _ = writeln!(
            out,
            "filter add dev {device} parent 1: protocol {protocol} u32 match {ip} {end} {address}/{prefix} flowid 1:{number:x}"
        );
    }
    out
}

fn tbf(link: &Link) -> String {
    link.rate.map_or(String::new(), |rate| {
        let bits = rate.bytes_per_second.saturating_mul(8);
        let burst = rate.burst_bytes;
        let queue = rate.queue_bytes;
        format!(" rate {bits}bit burst {burst} limit {queue}")
    })
}

fn netem(link: &Link) -> String {
    let mut out = String::new();
    let latency = link.latency.as_micros();
    let jitter = link.jitter.as_micros();
    let correlation = percent(link.jitter_correlation);
    if jitter == 0 && latency > 0 {
        let _ = write!(out, " delay {latency}us");
    } else if jitter > 0 && link.distribution == JitterDistribution::Above {
        // With a rate set, netem preserves packet order, like a queue.
        let middle = latency + jitter / 2;
        let half = jitter / 2;
        let _ = write!(out, " delay {middle}us {half}us {correlation} rate 100gbit");
    } else if jitter > 0 {
        let _ = write!(out, " delay {latency}us {jitter}us {correlation}");
        let distribution = match link.distribution {
            JitterDistribution::Above | JitterDistribution::Uniform => "",
            JitterDistribution::Normal => " distribution normal",
            JitterDistribution::Pareto => " distribution pareto",
            JitterDistribution::ParetoNormal => " distribution paretonormal",
        };
        out.push_str(distribution);
    }

    // nftables handles uncorrelated loss on a link without bursts.
    if let Some(bursts) = link.loss_in_bursts() {
        let [to_bad, to_good] = [bursts.to_bad, bursts.to_good].map(percent);
        let [bad, good] = [bursts.loss_when_bad, bursts.loss_when_good].map(percent);
        let _ = write!(out, " loss gemodel {to_bad} {to_good} {bad} {good}");
    } else if link.loss.correlation > 0.0 {
        let _ = write!(out, " loss random {}", chance_args(link.loss));
    }

    for (name, chance) in [("duplicate", link.duplicate), ("corrupt", link.corrupt)] {
        if chance.probability > 0.0 {
            let _ = write!(out, " {name} {}", chance_args(chance));
        }
    }
    // Reordering requires a delay.
    if link.reorder.chance.probability > 0.0 && latency + jitter > 0 {
        let gap = link.reorder.gap.max(1);
        let _ = write!(out, " reorder {} gap {gap}", chance_args(link.reorder.chance));
    }
    out
}

fn percent(fraction: f64) -> String {
    format!("{}%", (fraction * 1e8).round() / 1e6)
}

fn chance_args(chance: PacketProbability) -> String {
    format!("{} {}", percent(chance.probability), percent(chance.correlation))
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use squall_fault::link::{GilbertElliott, LinkRate, PacketReorder};

    use super::*;
    use crate::healthy_link;

    fn ms(ms: u64) -> Duration {
        Duration::from_millis(ms)
    }

    const NEAR: IpAddr = IpAddr::V4(std::net::Ipv4Addr::new(172, 18, 0, 2));

    fn qdisc_args(change: impl FnOnce(&mut Link)) -> Vec<String> {
        let mut link = healthy_link();
        change(&mut link);
        let links = ContainerLinks { from: [(NEAR, link)].into(), ..ContainerLinks::default() };
        let shape = TrafficShape::from_links(&links);
        let qdiscs = shape.inbound.lines().filter(|line| !line.contains("htb"));
        let parameters =
            qdiscs.filter_map(|line| Some(line.split_once("qdisc add dev squall ")?.1));
        parameters.map(str::to_owned).collect()
    }

    #[test]
    fn link_faults_translate_to_netem_arguments() {
        for (change, netem) in [
            ((|link| link.latency = ms(50)) as fn(&mut Link), " delay 50000us"),
            (
                |link| (link.latency, link.jitter) = (ms(50), ms(10)),
                " delay 55000us 5000us 0% rate 100gbit",
            ),
            (
                |link| {
                    (link.latency, link.jitter) = (ms(50), ms(10));
                    (link.distribution, link.jitter_correlation) =
                        (JitterDistribution::Normal, 0.25);
                },
                " delay 50000us 10000us 25% distribution normal",
            ),
            (
                |link| link.loss = PacketProbability { probability: 0.01, correlation: 0.5 },
                " loss random 1% 50%",
            ),
            (
                |link| {
                    link.loss = PacketProbability::independent(0.02);
                    link.burst_loss = Some(GilbertElliott {
                        to_bad: 0.01,
                        to_good: 0.1,
                        loss_when_bad: 1.0,
                        loss_when_good: 0.0,
                    });
                },
                " loss gemodel 1% 10% 100% 2%",
            ),
            (
                |link| {
                    link.latency = ms(5);
                    link.corrupt = PacketProbability::independent(0.015);
                    link.reorder =
                        PacketReorder { chance: PacketProbability::independent(0.01), gap: 5 };
                },
                " delay 5000us corrupt 1.5% 0% reorder 1% 0% gap 5",
            ),
        ] {
            let expected = format!("parent 1:1 handle 1001: netem limit 1000000{netem}");
            assert_eq!(qdisc_args(change), [expected]);
        }
    }

    #[test]
    fn tbf_is_a_child_of_netem() {
        let rate = LinkRate { bytes_per_second: 125_000, burst_bytes: 15_000, queue_bytes: 65_536 };
        let bucket = "tbf rate 1000000bit burst 15000 limit 65536";
        assert_eq!(qdisc_args(|link| link.rate = Some(rate)), [format!("parent 1:1 {bucket}")]);
        let both = qdisc_args(|link| {
            link.rate = Some(rate);
            link.latency = ms(1);
        });
        assert_eq!(both[1], format!("parent 1001:1 {bucket}"));
    }

    #[test]
    fn partition_and_independent_loss_need_no_qdisc() {
        let links = ContainerLinks {
            from: [(
                NEAR,
                Link { is_cut: true, loss: PacketProbability::independent(0.5), ..healthy_link() },
            )]
            .into(),
            ..ContainerLinks::default()
        };
        assert_eq!(TrafficShape::from_links(&links), TrafficShape::default());
    }
}
