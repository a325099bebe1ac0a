//! The contents of /sys: the CPU topology, huge page settings and a cgroup v2 hierarchy.

use std::path::Path;

use crate::clock::cpu_time::CpuTime;
use crate::settings::GuestLimits;

/// The mount point of the cgroup hierarchy.
pub(crate) const CGROUP_DIRECTORY: &str = "/sys/fs/cgroup";

const CPU_PERIOD_US: u64 = 100_000;

const CONSTANT_FILES: [(&str, &str); 26] = [
    ("devices/system/cpu/cpu0/topology/core_id", "0"),
    ("devices/system/cpu/cpu0/topology/core_siblings", "1"),
    ("devices/system/cpu/cpu0/topology/physical_package_id", "0"),
    ("devices/system/cpu/cpu0/topology/thread_siblings", "1"),
    ("devices/system/cpu/online", "0"),
    ("devices/system/cpu/possible", "0"),
    ("devices/system/cpu/present", "0"),
    ("devices/system/node/node0/cpulist", "0"),
    ("devices/system/node/node0/cpumap", "1"),
    ("devices/system/node/node0/distance", "10"),
    ("devices/system/node/online", "0"),
    ("kernel/mm/transparent_hugepage/enabled", "always [madvise] never"),
    ("kernel/mm/transparent_hugepage/hpage_pmd_size", "2097152"),
    ("fs/cgroup/cgroup.controllers", "cpuset cpu memory pids"),
    ("fs/cgroup/cgroup.type", "domain"),
    ("fs/cgroup/cpu.weight", "100"),
    ("fs/cgroup/cpuset.cpus", ""),
    ("fs/cgroup/cpuset.cpus.effective", "0"),
    ("fs/cgroup/cpuset.mems.effective", "0"),
    ("fs/cgroup/memory.events", "low 0\nhigh 0\nmax 0\noom 0\noom_kill 0"),
    ("fs/cgroup/memory.high", "max"),
    ("fs/cgroup/memory.low", "0"),
    ("fs/cgroup/memory.min", "0"),
    ("fs/cgroup/memory.swap.current", "0"),
    ("fs/cgroup/memory.swap.max", "0"),
    ("fs/cgroup/pids.current", "1"),
];

/// Returns the `f_type` that statfs(2) reports for a path, if it is in /sys.
pub(crate) fn file_system_magic(path: &Path) -> Option<u64> {
    let mounts = [(CGROUP_DIRECTORY, 0x6367_7270), ("/sys", 0x6265_6572)];
    mounts.into_iter().find(|(directory, _)| path.starts_with(directory)).map(|(_, magic)| magic)
}

/// Returns the cgroup's `cpu.stat`.
pub(crate) fn cpu_stat(time: CpuTime) -> String {
    let [user_us, system_us] = [time.user_ns / 1_000, time.system_ns / 1_000];
    format!(
        "usage_usec {}\nuser_usec {user_us}\nsystem_usec {system_us}\n\
         nr_periods 0\nnr_throttled 0\nthrottled_usec 0",
        user_us + system_us
    )
}

/// Returns every file in /sys, as its relative path and its contents.
pub(crate) fn files(limits: &GuestLimits) -> Vec<(&'static str, String)> {
    let used = limits.used_bytes();
    let quota_us = limits.cpu_millis.map(|millis| millis.saturating_mul(CPU_PERIOD_US / 1_000));
    let quota_us = quota_us.map_or("max".to_owned(), |quota_us| quota_us.to_string());
    let [total_kib, free_kib] =
        [limits.memory_bytes, limits.memory_bytes.saturating_sub(used)].map(|it| it >> 10);
    let configured = [
        (
            "devices/system/node/node0/meminfo",
            format!("Node 0 MemTotal: {total_kib} kB\nNode 0 MemFree: {free_kib} kB"),
        ),
        ("fs/cgroup/cpu.max", format!("{quota_us} {CPU_PERIOD_US}")),
        ("fs/cgroup/cpu.stat", cpu_stat(CpuTime::default())),
        ("fs/cgroup/memory.current", used.to_string()),
        ("fs/cgroup/memory.max", limits.memory_bytes.to_string()),
        (
            "fs/cgroup/memory.stat",
            format!("anon {used}\nfile 0\nshmem 0\ninactive_file 0\nactive_file 0"),
        ),
        ("fs/cgroup/pids.max", limits.processes.to_string()),
    ];
    let constants = CONSTANT_FILES.map(|(path, text)| (path, text.to_owned()));
    constants.into_iter().chain(configured).map(|(path, text)| (path, text + "\n")).collect()
}
