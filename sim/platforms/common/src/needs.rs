//! Checks for the privileges, tools and kernel features that network faults on containers require.

use std::net::{Ipv4Addr, TcpListener, TcpStream};
use std::process::Command;

use squall_fault::LinkFault;
use squall_subprocess::{Probe, installation};

use crate::namespace::RemoteShell;

/// The capability that a network fault requires.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum NetworkRequirement {
    Packets,
    /// Resetting established connections.
    Reset,
    Bucket,
    /// netem, for delay, duplication, corruption, reordering and correlated loss.
    Netem,
}

impl NetworkRequirement {
    pub fn for_fault(fault: &LinkFault) -> Self {
        match fault {
            LinkFault::Cut => Self::Packets,
            LinkFault::Loss(chance) if chance.correlation == 0.0 => Self::Packets,
            LinkFault::Rate(_) => Self::Bucket,
            LinkFault::Loss(_)
            | LinkFault::BurstLoss(_)
            | LinkFault::Latency(_)
            | LinkFault::Delay(_)
            | LinkFault::Duplicate(_)
            | LinkFault::Corrupt(_)
            | LinkFault::Reorder(_) => Self::Netem,
        }
    }

    /// Returns a user-facing message if the local machine lacks this capability.
    pub fn missing(self) -> Option<String> {
        let tools: &[&str] = match self {
            Self::Packets => &["nft", "nsenter"],
            Self::Reset => &["nft", "nsenter", "ss"],
            Self::Bucket | Self::Netem => &["nsenter", "tc", "ip", "unshare"],
        };
        let cannot_reset = || if self == Self::Reset { cannot_reset() } else { None };
        missing(tools)
            .or_else(|| self.modules().iter().find_map(missing_module))
            .or_else(cannot_reset)
    }

    /// Like `missing`, for a remote machine. Only the kernel is checked, because Squall's image
    /// provides the tools.
    pub async fn missing_on_remote(self, shell: &RemoteShell) -> Option<String> {
        for (module, probe) in self.modules() {
            let command: Vec<&str> = UNSHARED.into_iter().chain(probe.split(' ')).collect();
            // The shell does not distinguish a failed command from a lost connection or a timeout.
            if let Err(reason) = shell(&command, "").await {
                return Some(format!("cannot use the kernel module `{module}`: {reason}"));
            }
        }
        if self != Self::Reset {
            return None;
        }
        reset_error(shell(&["perl", "-e", RESET_PROBE], "").await)
    }

    fn modules(self) -> &'static [(&'static str, &'static str)] {
        match self {
            Self::Packets | Self::Reset => &[],
            Self::Bucket => &MODULES[..3],
            Self::Netem => &MODULES,
        }
    }
}

/// The tools used for faults, with their Debian packages.
const PACKAGES: [(&str, &str); 9] = [
    ("nft", "nftables"),
    ("nsenter", "util-linux"),
    ("unshare", "util-linux"),
    ("ss", "iproute2"),
    ("tc", "iproute2"),
    ("ip", "iproute2"),
    ("losetup", "mount"),
    ("mkfs.ext4", "e2fsprogs"),
    ("debugfs", "e2fsprogs"),
];

/// The kernel modules used for traffic shaping, each with a command that fails without it.
const MODULES: [(&str, &str); 4] = [
    ("ifb", "ip link add ifb9 type ifb"),
    ("sch_htb", "tc qdisc add dev lo root htb"),
    ("sch_tbf", "tc qdisc add dev lo root tbf rate 1mbit burst 15k limit 64k"),
    ("sch_netem", "tc qdisc add dev lo root netem delay 1ms"),
];

/// Returns a user-facing message if this process is not root or one of `tools` is not installed.
pub fn missing(tools: &[&str]) -> Option<String> {
    if !rustix::process::geteuid().is_root() {
        return Some("run squall as root: only root can enter a container's network".to_owned());
    }
    let is_missing = |tool: &&str| tools.contains(tool) && installation::find(tool).is_none();
    let (tool, package) = PACKAGES.iter().find(|(tool, _)| is_missing(tool))?;
    Some(format!("`{tool}` not found in PATH; install the Debian package `{package}`"))
}

/// Prefix that runs a command in a new, empty network namespace.
const UNSHARED: [&str; 2] = ["unshare", "--net"];

/// Returns a user-facing message if the kernel lacks a module.
fn missing_module((module, probe): &(&str, &str)) -> Option<String> {
    let words = Vec::from_iter(UNSHARED.into_iter().chain(probe.split(' ')));
    match Probe::run(Command::new(words[0]).args(&words[1..])) {
        Ok(Probe::Available) => None,
        Ok(Probe::NotInstalled) => Some(format!("`{}` not found in PATH", words[0])),
        Ok(Probe::Failed(error)) => Some(format!(
            "the kernel has no `{module}`; try `modprobe {module}`, or use another kernel: cloud \
             kernels omit this module ({error})"
        )),
        Err(error) => Some(error.to_string()),
    }
}

const NO_RESET: &str =
    "the kernel has no `CONFIG_INET_DIAG_DESTROY`, which `ss --kill` needs to close connections";

/// A Perl script that kills one of its own connections with `ss`, which prints it on success.
const RESET_PROBE: &str = r#"
use IO::Socket::INET;
my $listener = IO::Socket::INET->new(Listen => 1, LocalAddr => "127.0.0.1") or die;
my $connected = IO::Socket::INET->new(PeerAddr => "127.0.0.1", PeerPort => $listener->sockport) or die;
system "ss", "--kill", "--tcp", "--no-header", "dport = :" . $listener->sockport;"#;

/// Tests `ss --kill` on a local connection and returns a message if it has no effect. `ss` reports
/// no error in that case, but prints nothing.
fn cannot_reset() -> Option<String> {
    let reset = || -> Result<String, String> {
        let message = |error: std::io::Error| error.to_string();
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).map_err(message)?;
        let address = listener.local_addr().map_err(message)?;
        let _connected = TcpStream::connect(address).map_err(message)?;
        let filter = format!("dport = :{}", address.port());
        squall_subprocess::run(&["ss", "--kill", "--tcp", "--no-header", &filter], "")
            .map_err(String::from)
    };
    reset_error(reset())
}

/// Returns a user-facing message unless the output of `ss --kill` lists a closed connection.
fn reset_error(output: Result<String, String>) -> Option<String> {
    output.map_or_else(Some, |closed| closed.trim().is_empty().then(|| NO_RESET.to_owned()))
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use squall_fault::LinkDelay;
    use squall_fault::link::PacketProbability;

    use super::*;

    #[test]
    fn link_fault_requires_only_the_network_capability_it_uses() {
        let lost =
            |correlation| LinkFault::Loss(PacketProbability { probability: 0.5, correlation });
        for (fault, needs) in [
            (LinkFault::Cut, NetworkRequirement::Packets),
            (lost(0.0), NetworkRequirement::Packets),
            (lost(0.5), NetworkRequirement::Netem),
            (
                LinkFault::Latency(LinkDelay::steady(Duration::from_millis(1))),
                NetworkRequirement::Netem,
            ),
        ] {
            assert_eq!(NetworkRequirement::for_fault(&fault), needs, "{fault}");
        }
    }
}
