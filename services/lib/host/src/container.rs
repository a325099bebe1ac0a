//! The settings that a container runtime applies to a process, and Docker's defaults for them.
//!
//! containerd has the same defaults. Only guests observe these settings.

use std::collections::BTreeMap;

/// The mount point of POSIX shared memory.
pub const SHM_DIRECTORY: &str = "/dev/shm";

/// A resource limit that is never reached.
pub const UNLIMITED: u64 = u64::MAX;

/// The default resource limits (getrlimit(2)), as resource number, name, soft limit and hard limit.
/// Docker inherits them from its daemon, so they vary between installations.
///
/// `RLIMIT_NPROC` and `RLIMIT_SIGPENDING` are emulated instead, because the kernel applies them to
/// all processes of the local user.
pub const RLIMITS: [(u32, &str, u64, u64); 14] = [
    (0, "cpu", UNLIMITED, UNLIMITED),
    (1, "fsize", UNLIMITED, UNLIMITED),
    // Memory is limited by its resident size instead.
    (2, "data", UNLIMITED, UNLIMITED),
    (3, "stack", 8 << 20, UNLIMITED),
    // With a limit of 0, the kernel would still run the local machine's core dump handler.
    (4, "core", 1, 1),
    (5, "rss", UNLIMITED, UNLIMITED),
    (7, "nofile", 65_536, 65_536),
    (8, "memlock", 8 << 20, 8 << 20),
    (9, "as", UNLIMITED, UNLIMITED),
    (10, "locks", UNLIMITED, UNLIMITED),
    (12, "msgqueue", 819_200, 819_200),
    (13, "nice", 0, 0),
    (14, "rtprio", 0, 0),
    (15, "rttime", UNLIMITED, UNLIMITED),
];

/// Docker's default capabilities with their numbers (capabilities(7)), except `MKNOD`: a guest has
/// no device cgroup that would deny access to the nodes.
const CAPABILITIES: [(&str, u32); 13] = [
    ("CHOWN", 0),
    ("DAC_OVERRIDE", 1),
    ("FOWNER", 3),
    ("FSETID", 4),
    ("KILL", 5),
    ("SETGID", 6),
    ("SETUID", 7),
    ("SETPCAP", 8),
    ("NET_BIND_SERVICE", 10),
    ("NET_RAW", 13),
    ("SYS_CHROOT", 18),
    ("AUDIT_WRITE", 29),
    ("SETFCAP", 31),
];

/// The runtime settings of one container.
#[derive(Clone, Debug)]
pub struct ContainerSettings {
    /// The result of `gethostname(2)`, if it is not the name of the simulated host.
    pub hostname: Option<String>,
    /// The domain that qualifies the host name in `/etc/hosts`.
    pub domain_name: Option<String>,
    /// The tmpfs mounts by mount point, including [`SHM_DIRECTORY`]. They are empty at each start.
    pub tmpfs_mounts: BTreeMap<String, TmpfsOptions>,
    /// Maximum number of processes, threads and zombies.
    pub pids_limit: Option<u32>,
    /// The soft and hard limits that replace those in [`RLIMITS`], by name.
    pub ulimits: BTreeMap<String, (u64, u64)>,
    /// The capability bounding set.
    pub capabilities: Capabilities,
    /// Whether the runtime's default seccomp profile applies. Otherwise any syscall may be allowed.
    pub has_default_seccomp_profile: bool,
    /// Additional supplementary groups, by name or gid.
    pub groups: Vec<String>,
    /// Whether pid 1 is an init process that forwards signals and reaps orphans.
    pub has_init: bool,
    /// Whether reading the standard input blocks. Otherwise it is `/dev/null`.
    pub has_open_stdin: bool,
    /// Whether the file `/.dockerenv` exists.
    pub has_dockerenv: bool,
    /// Whether the loopback interface has the address `::1`.
    pub has_ipv6: bool,
}

/// The mount options of a tmpfs. It is always `nosuid` and `nodev`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct TmpfsOptions {
    /// The capacity. If `None`, only the container's memory limit applies.
    pub size_bytes: Option<u64>,
    /// The mode of the root directory. Default: that of the image's directory, or 1777.
    pub mode: Option<u32>,
    /// The owner of the root directory.
    pub uid: u32,
    /// The group of the root directory.
    pub gid: u32,
    /// Whether files can be executed.
    pub is_executable: bool,
}

/// A subset of the default capabilities. Others would give a guest access to the local machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Capabilities(u64);

impl Default for ContainerSettings {
    fn default() -> Self {
        let shm = TmpfsOptions { size_bytes: Some(64 << 20), ..TmpfsOptions::default() };
        Self {
            hostname: None,
            domain_name: None,
            tmpfs_mounts: BTreeMap::from([(SHM_DIRECTORY.to_owned(), shm)]),
            pids_limit: None,
            ulimits: BTreeMap::new(),
            capabilities: Capabilities::default(),
            has_default_seccomp_profile: true,
            groups: Vec::new(),
            has_init: false,
            has_open_stdin: false,
            has_dockerenv: false,
            has_ipv6: true,
        }
    }
}

impl ContainerSettings {
    /// Sets the capacity of [`SHM_DIRECTORY`]. See [`TmpfsOptions::size_bytes`].
    pub fn set_shm_size(&mut self, size_bytes: Option<u64>) {
        self.tmpfs_mounts.entry(SHM_DIRECTORY.to_owned()).or_default().size_bytes = size_bytes;
    }

    /// Sets a resource limit. Returns false if it is not applied as given: a hard limit cannot be
    /// raised without root, and the other resources depend on real time or on the local machine.
    pub fn set_ulimit(&mut self, name: &str, soft: u64, hard: u64) -> bool {
        let is_supported = ["fsize", "memlock", "nofile", "stack"].contains(&name);
        let Some((.., max)) = RLIMITS.into_iter().find(|limit| is_supported && limit.1 == name)
        else {
            return false;
        };
        self.ulimits.insert(name.to_owned(), (soft.min(hard).min(max), hard.min(max)));
        soft <= hard && hard <= max
    }
}

impl Default for Capabilities {
    fn default() -> Self {
        Self(CAPABILITIES.iter().map(|(_, number)| 1_u64 << number).sum())
    }
}

impl Capabilities {
    /// Applies lists of names to the default set, as Docker does (moby, `TweakCapabilities`).
    pub fn new(added: &[String], dropped: &[String]) -> Self {
        let has = |list: &[String], name: &str| list.iter().any(|it| normalize(it) == name);
        let kept = CAPABILITIES.into_iter().filter(|&(name, _)| {
            let is_default = has(added, "ALL") || !has(dropped, "ALL");
            is_default && !has(dropped, name) || has(added, name) && !has(added, "ALL")
        });
        Self(kept.map(|(_, number)| 1_u64 << number).sum())
    }

    /// Returns true if [`Capabilities::new`] can add the capability with this name.
    pub fn can_add(name: &str) -> bool {
        CAPABILITIES.iter().any(|(known, _)| *known == normalize(name))
    }

    /// Returns true if the set has the capability with this number, which must be below 64.
    pub fn contains(self, number: u64) -> bool {
        self.0 & (1 << number) != 0
    }
}

/// Returns a capability's name in upper case and without `CAP_`.
fn normalize(name: &str) -> String {
    name.to_ascii_uppercase().trim_start_matches("CAP_").to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn capabilities_are_added_and_dropped_within_the_default_set() {
        let set = |added: &str, dropped: &str| {
            let list = |text: &str| Vec::from_iter(text.split(' ').map(str::to_owned));
            Capabilities::new(&list(added), &list(dropped)).0
        };
        assert_eq!(set("", ""), 0xa004_25fb);
        assert_eq!(set("SYS_ADMIN", "chown"), 0xa004_25fa);
        assert_eq!(set("CAP_CHOWN SYS_ADMIN", "ALL"), 1);
        assert_eq!(set("ALL", "CHOWN"), 0xa004_25fa);
    }
}
