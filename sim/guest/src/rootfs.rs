//! Builds a guest's environment: an overlayfs root over its image or local directories, synthetic
//! /dev, /proc and /sys entries, its hostname, and namespaces that isolate it from the real
//! network.

mod interface;

use std::fs;
use std::io;
use std::net::IpAddr;
use std::os::fd::{AsRawFd, OwnedFd, RawFd};
use std::os::unix::fs::{MetadataExt, PermissionsExt, symlink};
use std::path::{Path, PathBuf};

use bytes::Bytes;
use rustix::fs::{CWD, FileType, Mode};
use rustix::process::{getegid, geteuid};
use squall_antithesis::{DIRECTORY_MAX_BYTES, EXECUTABLES, MESSAGE_DIRECTORY};
use squall_fault::SeededRandom;
use squall_host::Host;
use squall_host::net::Net;

use crate::clock;
use crate::config::Config;
use crate::filesystem::remove_all;
use crate::mounts::{self, VisibleFiles};
use crate::safe_open::{GuestRoot, set_opaque};
use crate::settings::GuestUser;
use crate::snapshot::{copy_directory, copy_ownership};
use crate::spawn::{ProcessNamespaces, SpawnError, SpawnPlan};
use crate::syscalls;
use crate::userns::is_real_root;

pub(crate) struct SandboxSetup<'a> {
    pub(crate) config: &'a Config,
    pub(crate) host: &'a Host,
    pub(crate) address: Option<IpAddr>,
    /// Shared volumes, as (mount point in the sandbox, path on the local machine).
    pub(crate) volumes: Vec<(String, PathBuf)>,
}

/// The namespaces created for every guest. Without root, a user namespace is added, which permits
/// creating the others.
const NAMESPACES: i32 = libc::CLONE_NEWNS
    | libc::CLONE_NEWPID
    | libc::CLONE_NEWNET
    | libc::CLONE_NEWUTS
    | libc::CLONE_NEWIPC
    | libc::CLONE_NEWCGROUP;

/// Docker's default capabilities, by number (capabilities(7)).
const CAPABILITIES_KEPT: [u64; 13] = [0, 1, 3, 4, 5, 6, 7, 8, 10, 13, 18, 29, 31];
const CAPABILITY_LAST: u64 = 40;

/// System-wide /proc files that would expose the local machine, with their replacement contents.
const PROC: [(&str, &str); 7] = [
    ("meminfo", ""),
    (
        "cpuinfo",
        "processor\t: 0\nvendor_id\t: GenuineIntel\ncpu family\t: 6\nmodel name\t: simulated\ncpu MHz\t\t: 1000.000\n\
         cpu cores\t: 1\n\n",
    ),
    ("loadavg", "0.00 0.00 0.00 1/50 100\n"),
    ("uptime", "1000.00 1000.00\n"),
    ("stat", "cpu  0 0 0 0 0 0 0 0 0 0\ncpu0 0 0 0 0 0 0 0 0 0 0\nbtime 1700000000\n"),
    ("vmstat", ""),
    ("sys/kernel/random/boot_id", ""),
];

/// Synthetic /sys files for CPU and huge page detection.
const SYS: [(&str, &str); 5] = [
    ("devices/system/cpu/online", "0\n"),
    ("devices/system/cpu/possible", "0\n"),
    ("devices/system/cpu/present", "0\n"),
    ("kernel/mm/transparent_hugepage/enabled", "always [madvise] never\n"),
    ("kernel/mm/transparent_hugepage/hpage_pmd_size", "2097152\n"),
];

/// The directory that backs a sandbox. Its `files` subdirectory is the persistent upper layer;
/// everything else is recreated at each start.
pub(crate) struct SandboxDirectory<'a> {
    pub(crate) directory: &'a Path,
    pub(crate) mounts: &'a VisibleFiles,
}

impl SandboxDirectory<'_> {
    /// Opens the upper layer, which the guest may have modified before a restart.
    fn layer(&self) -> io::Result<GuestRoot> {
        let layer = GuestRoot::new(&self.directory.join("files"))?;
        match &self.mounts.image {
            Some(image) => layer.with_lower(image),
            None => Ok(layer),
        }
    }

    /// Creates a directory in the upper layer if needed, and returns its symlink-free path within
    /// the layer.
    fn ensure_dir(&self, path: impl AsRef<Path>) -> io::Result<String> {
        let directory = self.layer()?.ensure_dir(path)?;
        let files = fs::canonicalize(self.directory.join("files"))?;
        let inside = directory.strip_prefix(files).unwrap_or(Path::new(""));
        Ok(format!("/{}", inside.display()))
    }

    /// Returns the path of the file that backs the clock pages.
    pub(crate) fn clock_path(&self) -> PathBuf {
        self.directory.join(clock::FILE.trim_start_matches('/'))
    }

    /// Returns the path of the FIFO that serves as `/dev/urandom`.
    pub(crate) fn urandom_path(&self) -> PathBuf {
        self.directory.join("dev/urandom")
    }

    /// Recreates everything except the upper layer.
    pub(crate) fn clear(&self) -> io::Result<()> {
        for directory in ["below", "dev", "memory", "proc", "root", "work"] {
            remove_all(&self.directory.join(directory))?;
            fs::create_dir(self.directory.join(directory))?;
        }
        fs::create_dir_all(self.directory.join("files"))?;
        set_mode(&self.directory.join("files"), 0o755)?;
        fs::File::create(self.clock_path())?;
        set_mode(&self.clock_path(), 0o666)?;
        for node in ["null", "zero", "full", "tty"] {
            fs::File::create(self.directory.join("dev").join(node))?;
        }
        let mode = Mode::from_raw_mode(0o666);
        rustix::fs::mknodat(CWD, self.urandom_path(), FileType::Fifo, mode, 0)?;
        set_mode(&self.urandom_path(), 0o666)?;
        fs::create_dir(self.directory.join("dev/shm"))?;
        set_mode(&self.directory.join("dev/shm"), 0o1777)?;
        let links = [
            ("urandom", "random"),
            ("/proc/self/fd", "fd"),
            ("/proc/self/fd/0", "stdin"),
            ("/proc/self/fd/1", "stdout"),
            ("/proc/self/fd/2", "stderr"),
        ];
        for (target, name) in links {
            symlink(target, self.directory.join("dev").join(name))?;
        }
        Ok(())
    }

    /// Creates the symlinks and file copies in the upper layer, unless they exist from an earlier
    /// start.
    fn populate_layer(&self) -> io::Result<()> {
        let layer = self.layer()?;
        if self.mounts.image.is_none() {
            self.create_base_directories(&layer)?;
        }
        for (path, target) in &self.mounts.links {
            layer.link(path, target)?;
        }
        for (path, from) in self.mounts.files.iter().filter(|(path, _)| !layer.exists(path)) {
            if let Ok(content) = fs::read(from) {
                let mode = fs::metadata(from)?.mode() & 0o7777;
                layer.write(path, &content, mode)?;
            }
        }
        Ok(())
    }

    /// Creates the standard directories for a guest without an image, and hides private files in
    /// /etc.
    fn create_base_directories(&self, layer: &GuestRoot) -> io::Result<()> {
        let shown = self.mounts;
        for directory in &shown.empty {
            mirror_directory(layer, directory, directory)?;
        }
        for (directory, from) in
            shown.directories.iter().filter(|(directory, _)| !layer.exists(directory))
        {
            mirror_directory(layer, directory, from)?;
            // Make the ancestors searchable for non-root users, as in a container.
            for around in directory.ancestors().skip(1) {
                let own = layer.ensure_dir(around)?;
                set_mode(&own, fs::metadata(&own)?.mode() & 0o7777 | 0o111)?;
            }
        }
        if !layer.exists(Path::new("etc/shadow")) {
            layer.write(Path::new("etc/shadow"), shadow().as_bytes(), 0o640)?;
        }
        for path in mounts::private_etc_paths() {
            let around: Vec<&Path> = path.ancestors().skip(1).collect();
            for directory in around.into_iter().rev() {
                mirror_directory(layer, directory, directory)?;
            }
            layer.whiteout(&path)?;
        }
        Ok(())
    }

    /// Prepares the root file system and returns the plan that spawns the guest, with stdout and
    /// stderr on `output`.
    pub(crate) fn build_rootfs(
        &self,
        resident: &SandboxSetup<'_>,
        output: RawFd,
        random: &mut SeededRandom,
    ) -> io::Result<SpawnPlan> {
        let SandboxSetup { config, host, address, volumes } = resident;
        let layer = self.layer()?;
        for directory in ["/dev", "/proc"] {
            layer.ensure_dir(directory)?;
        }
        self.populate_layer()?;
        let put = |path: &str, content: &[u8]| layer.write(Path::new(path), content, 0o644);
        put("etc/hosts", hosts(host.name(), *address).as_bytes())?;
        put("etc/resolv.conf", resolv_conf(&host.net).as_bytes())?;
        put("etc/hostname", format!("{}\n", host.name()).as_bytes())?;
        for (path, content) in SYS {
            put(&format!("sys/{path}"), content.as_bytes())?;
        }
        let files: Vec<(String, Bytes)> = host.files.all().collect();
        let is_file = |place: &&String| files.iter().any(|(path, _)| path == *place);
        let volumes = volumes.iter().map(|(directory, _)| directory);
        let directories = config.directories.iter().chain(volumes);
        for directory in directories.filter(|place| !is_file(place)) {
            layer.ensure_dir(directory)?;
        }
        for directory in host.files.covered().iter().map(Path::new) {
            let has_own =
                self.mounts.directories.iter().any(|(place, _)| place.starts_with(directory));
            if !has_own {
                // If the kernel cannot mark the directory opaque, the local files stay visible.
                let _ = set_opaque(&layer.ensure_dir(directory)?);
            }
        }
        let has_sdk = config.sdk_command_id.is_some();
        for (path, content) in &files {
            // Mounted files have no mode, and a workload's scripts must be executable.
            let is_script = has_sdk && content.starts_with(b"#!");
            layer.write(Path::new(path), content, if is_script { 0o755 } else { 0o644 })?;
        }
        for (path, content) in EXECUTABLES.iter().filter(|_| has_sdk) {
            layer.write(Path::new(path), content, 0o755)?;
        }
        let mut plan = SpawnPlan::default();
        self.plan_mounts(&mut plan, resident, random)?;
        interface::configure_interfaces(&mut plan, *address);
        // Limit System V shared memory: unmapped segments count towards no process's memory.
        let pages = config.limits.memory_bytes / 4_096;
        write_proc_setting(&mut plan, "/proc/sys/kernel/shmall", &pages.to_string());
        for path in KERNEL_PROC_ENTRIES.map(|name| format!("/proc/{name}")) {
            if Path::new(&path).exists() {
                bind(&mut plan, "mount kernel files read-only", &path, &path);
                remount_read_only(&mut plan, &path);
            }
        }
        reset_and_exec(&mut plan, config, None, [output; 2]);
        Ok(plan)
    }

    fn plan_mounts(
        &self,
        plan: &mut SpawnPlan,
        resident: &SandboxSetup<'_>,
        random: &mut SeededRandom,
    ) -> io::Result<()> {
        // Signals to the guest's process group must not reach our parent.
        plan.require("create a session", libc::SYS_setsid, []);
        let name = resident.host.name();
        let length = name.len() as u64;
        let name = plan.add_c_string(name);
        plan.attempt(libc::SYS_sethostname, [name, length]);
        let (none, root) = (plan.add_c_string("none"), plan.add_c_string("/"));
        let private = libc::MS_REC | libc::MS_PRIVATE;
        let what = "make the mounts private";
        plan.require(what, libc::SYS_mount, [none, root, 0, private, 0]);
        // Use short relative paths from here on, because guests see them in /proc/self/mounts.
        let here = plan.add_c_string(&self.directory.to_string_lossy());
        plan.require("enter the sandbox directory", libc::SYS_chdir, [here]);
        self.mount_overlays(plan, &resident.volumes)?;
        for (directory, place) in &resident.volumes {
            self.populate_volume(directory, place)?;
            let (from, to) =
                (place.to_string_lossy(), format!("root{}", self.ensure_dir(directory)?));
            let what = format!("mount {directory}");
            bind(plan, what, &from, &to);
        }
        self.limit_writes(plan, resident.config)?;
        mount(plan, "mount /proc", "proc", "root/proc", "proc", 0, "");
        for (file, text) in PROC {
            let own = format!("proc/{}", file.replace('/', "."));
            let text = match file {
                "meminfo" => meminfo(resident.config.limits.memory_bytes),
                _ if file.contains("random") => random_uuid(random),
                _ => text.to_owned(),
            };
            fs::write(self.directory.join(&own), text)?;
            let what = format!("hide /proc/{file}");
            bind(plan, what, &own, &format!("root/proc/{file}"));
        }
        bind(plan, "mount /dev", "dev", "root/dev");
        for node in ["null", "zero", "full", "tty"] {
            let what = format!("mount /dev/{node}");
            let (real, own) = (format!("/dev/{node}"), format!("root/dev/{node}"));
            bind(plan, what, &real, &own);
            remount_read_only(plan, &own); // these are the local machine's nodes, so protect their owner, mode and times
        }
        if resident.config.sdk_command_id.is_some() {
            // A separate tmpfs is unaffected by a full disk.
            fs::create_dir(self.directory.join(&MESSAGE_DIRECTORY[1..]))?;
            let to = format!("root{MESSAGE_DIRECTORY}");
            let options = format!("size={DIRECTORY_MAX_BYTES},nr_inodes=1m");
            mount(plan, "mount the message directory", "tmpfs", &to, "tmpfs", 0, &options);
        }
        let new_root = plan.add_c_string("root");
        plan.require("enter the new root", libc::SYS_chdir, [new_root]);
        let here = plan.add_c_string(".");
        let what = "pivot to the new root";
        plan.require(what, libc::SYS_pivot_root, [here, here]);
        plan.require(what, libc::SYS_umount2, [here, libc::MNT_DETACH as u64]);
        plan.require(what, libc::SYS_chdir, [root]);
        enter_workdir(plan, resident.config);
        Ok(())
    }

    /// Mounts an overlay on each visible directory that is not a volume.
    fn mount_overlays(
        &self,
        plan: &mut SpawnPlan,
        volumes: &[(String, PathBuf)],
    ) -> io::Result<()> {
        bind(plan, "bind-mount the upper layer", "files", "root");
        let rights = if is_real_root() { "" } else { ",userxattr" };
        let is_volume =
            |place: &Path| volumes.iter().any(|(directory, _)| Path::new(directory) == place);
        let directories = self.mounts.directories.iter().filter(|(place, _)| !is_volume(place));
        for (index, (place, from)) in directories.enumerate() {
            let from = from.to_string_lossy();
            let place = self.ensure_dir(place)?;
            if place.contains(SEPARATORS) {
                let message = format!(
                    "cannot mount `{place}` in a guest: overlayfs paths must not contain `,`, \
                     `:` or `\\`; rename the directory"
                );
                return Err(io::Error::other(message));
            }
            let [below, work] = ["below", "work"].map(|directory| format!("{directory}/{index}"));
            for directory in [&below, &work] {
                fs::create_dir_all(self.directory.join(directory))?;
            }
            // Bind to a fixed path: guests see `lowerdir`, and the real path's length varies
            // between machines.
            bind(plan, format!("bind-mount {from}"), &from, &below);
            // A nested overlay's upper directory lies hidden inside its parent's, which requires
            // `index=off`.
            let layers =
                format!("lowerdir={below},upperdir=files{place},workdir={work},index=off{rights}");
            let what = format!("mount an overlay on {from}");
            let to = format!("root{place}");
            mount(plan, what, "overlay", &to, "overlay", libc::MS_NODEV, &layers);
        }
        Ok(())
    }
}

impl SandboxDirectory<'_> {
    /// Populates an empty volume with the image's files at its mount point, as Docker does.
    fn populate_volume(&self, directory: &str, place: &Path) -> io::Result<()> {
        let Some(image) = &self.mounts.image else {
            return Ok(());
        };
        if fs::read_dir(place)?.next().is_some() {
            return Ok(());
        }
        match self.mounts.directories.get(Path::new(directory)) {
            Some(mounted) => copy_directory(mounted, place),
            None => match GuestRoot::new(image)?.real_path(Path::new(directory)) {
                Ok(own) => copy_directory(&own, place),
                Err(_) => return Ok(()), // the image has no such directory
            },
        }
        .map(drop)
    }

    /// Mounts the tmpfs directories and applies the container's read-only settings.
    fn limit_writes(&self, plan: &mut SpawnPlan, config: &Config) -> io::Result<()> {
        for (index, directory) in config.tmpfs.iter().enumerate() {
            let own = format!("memory/{index}");
            fs::create_dir_all(self.directory.join(&own))?;
            set_mode(&self.directory.join(&own), 0o1777)?;
            let to = format!("root{}", self.ensure_dir(directory)?);
            bind(plan, format!("mount {directory}"), &own, &to);
        }
        let is_inside = |directory: &String| {
            config.read_only_paths.iter().any(|it| Path::new(directory).starts_with(it))
        };
        for directory in config.volumes.iter().filter(|it| config.is_read_only || is_inside(it)) {
            let place = format!("root{}", self.ensure_dir(directory)?);
            bind_to_self(plan, directory, &place);
        }
        let mut only_read = Vec::new();
        if config.is_read_only {
            only_read.push("root".to_owned());
        }
        for path in &config.read_only_paths {
            let (around, name) = path.rsplit_once('/').unwrap_or_default();
            let place = format!("root{}/{name}", self.ensure_dir(format!("{around}/"))?);
            bind_to_self(plan, path, &place);
            only_read.push(place);
        }
        let nothing = plan.add_c_string("");
        let flags = libc::MS_BIND | libc::MS_REMOUNT | libc::MS_RDONLY;
        for place in only_read {
            let place = plan.add_c_string(&place);
            let args = [nothing, place, nothing, flags, 0];
            plan.require("remount files read-only", libc::SYS_mount, args);
        }
        Ok(())
    }
}

/// Creates a directory in the layer with the owner and mode of a local one, unless it exists.
fn mirror_directory(layer: &GuestRoot, directory: &Path, here: &Path) -> io::Result<()> {
    if layer.exists(directory) {
        return Ok(());
    }
    let own = layer.ensure_dir(directory)?;
    match fs::metadata(here) {
        Ok(about) => copy_ownership(&fs::File::open(own)?, &about),
        Err(_) => Ok(()),
    }
}

/// Characters with a special meaning in overlayfs mount options.
const SEPARATORS: [char; 3] = [',', ':', '\\'];

/// Returns an /etc/shadow with locked passwords, as in container images. Password checks need the
/// file.
fn shadow() -> String {
    let users = fs::read_to_string("/etc/passwd").unwrap_or_default();
    let names = users.lines().filter_map(|user| user.split(':').next());
    names.map(|name| format!("{name}:*:19000:0:99999:7:::\n")).collect()
}

fn mount(
    plan: &mut SpawnPlan,
    what: impl Into<String>,
    from: &str,
    to: &str,
    kind: &str,
    flags: u64,
    data: &str,
) {
    let [from, to, kind, data] = [from, to, kind, data].map(|text| plan.add_c_string(text));
    plan.require(what, libc::SYS_mount, [from, to, kind, flags, data]);
}

/// Adds a bind mount to the plan.
fn bind(plan: &mut SpawnPlan, what: impl Into<String>, from: &str, to: &str) {
    mount(plan, what, from, to, "", libc::MS_BIND, "");
}

/// Bind-mounts a path recursively onto itself, so that it can have its own mount flags.
fn bind_to_self(plan: &mut SpawnPlan, path: &str, place: &str) {
    let what = format!("mount {path}");
    mount(plan, what, place, place, "", libc::MS_BIND | libc::MS_REC, "");
}

/// Adds a write to a /proc file to the plan, for settings that affect only the guest.
fn write_proc_setting(plan: &mut SpawnPlan, path: &str, value: &str) {
    let path = plan.add_c_string(path);
    let (text, length) = (plan.add_c_string(value), value.len() as u64);
    let here = libc::AT_FDCWD as u64;
    plan.attempt(libc::SYS_openat, [here, path, libc::O_WRONLY as u64]);
    plan.attempt_on_last_fd(libc::SYS_write, [0, text, length]);
}

/// /proc entries that control the real kernel. They are mounted read-only.
const KERNEL_PROC_ENTRIES: [&str; 5] = ["sys", "sysrq-trigger", "irq", "bus", "fs"];

/// Remounts a path read-only. This may fail if Squall is not root, but then the guest has no write
/// permission for the path anyway.
fn remount_read_only(plan: &mut SpawnPlan, path: &str) {
    let (path, nothing) = (plan.add_c_string(path), plan.add_c_string(""));
    let narrower = libc::MS_NOSUID | libc::MS_NOEXEC;
    let read_only = libc::MS_BIND | libc::MS_REMOUNT | libc::MS_RDONLY | narrower;
    let args = [nothing, path, nothing, read_only, 0];
    if is_real_root() {
        plan.require("mount kernel files read-only", libc::SYS_mount, args)
    } else {
        plan.attempt(libc::SYS_mount, args)
    }
}

/// Resets all inherited process state, installs the seccomp filter, and executes the program.
/// Without `input`, stdin is /dev/null.
fn reset_and_exec(plan: &mut SpawnPlan, config: &Config, input: Option<RawFd>, output: [RawFd; 2]) {
    // Some guest memory is not accounted, such as pipe buffers. If the local machine runs out, the
    // OOM killer should pick the guest.
    write_proc_setting(plan, "/proc/self/oom_score_adj", "1000");
    let (null, here) = (plan.add_c_string("/dev/null"), libc::AT_FDCWD as u64);
    match input {
        Some(input) => plan.require("redirect stdin", libc::SYS_dup2, [input as u64, 0]),
        None => {
            plan.attempt(libc::SYS_openat, [here, null, libc::O_RDONLY as u64]);
            plan.attempt_on_last_fd(libc::SYS_dup2, [0, 0]);
        }
    }
    plan.require("redirect output", libc::SYS_dup2, [output[0] as u64, 1]);
    plan.require("redirect output", libc::SYS_dup2, [output[1] as u64, 2]);
    let on_exec = libc::CLOSE_RANGE_CLOEXEC.into();
    let all = [3, u64::from(u32::MAX), on_exec];
    plan.require("close inherited fds", libc::SYS_close_range, all);
    // STICKY_TIMEOUTS stops `select` from writing back the remaining wall-clock timeout.
    let persona = (libc::ADDR_NO_RANDOMIZE | libc::STICKY_TIMEOUTS) as u64;
    plan.require("disable ASLR", libc::SYS_personality, [persona]);
    let [what, fault] = [libc::PR_SET_TSC, libc::PR_TSC_SIGSEGV].map(|word| word as u64);
    plan.require("trap rdtsc", libc::SYS_prctl, [what, fault]);
    let nothing = plan.add_bytes(vec![0; 64]);
    for signal in 1..65 {
        plan.attempt(libc::SYS_rt_sigaction, [signal, nothing, 0, 8]);
    }
    let set = libc::SIG_SETMASK as u64;
    plan.attempt(libc::SYS_rt_sigprocmask, [set, nothing, 0, 8]);
    plan.attempt(libc::SYS_umask, [0o022]);
    let limits = [
        (libc::RLIMIT_NOFILE, 65_536, 65_536),
        (libc::RLIMIT_STACK, 8 << 20, libc::RLIM_INFINITY),
        // With a limit of 0, the kernel would still run the local machine's core dump handler.
        (libc::RLIMIT_CORE, 1, 1),
        // Memory is limited by checking resident size instead.
        (libc::RLIMIT_DATA, libc::RLIM_INFINITY, libc::RLIM_INFINITY),
        (libc::RLIMIT_MEMLOCK, 8 << 20, 8 << 20),
    ];
    for (what, soft, hard) in limits {
        let limit = plan.add_bytes([soft, hard].map(u64::to_ne_bytes).concat());
        plan.attempt(libc::SYS_prlimit64, [0, u64::from(what), limit, 0]);
    }
    let args = plan.add_c_string_array(config.args.iter().cloned());
    let mut env = config.env.clone();
    env.extend(config.sdk_command_id.into_iter().flat_map(squall_antithesis::environment));
    let env = plan.add_c_string_array(env.iter().map(|(name, value)| format!("{name}={value}")));
    let filter = syscalls::seccomp_filter(config.sdk_command_id.is_some());
    let count = filter.len() as u64 / 8;
    let filter = plan.add_bytes(filter);
    let filter = plan.add_bytes([count.to_ne_bytes(), filter.to_ne_bytes()].concat()); // struct sock_fprog
    if config.user != GuestUser::ROOT && geteuid().is_root() {
        become_user(plan, config.user, &config.groups);
    }
    let set = [libc::SECCOMP_SET_MODE_FILTER.into(), 0, filter];
    plan.require("install the seccomp filter", libc::SYS_seccomp, set);
    for capability in (0..=CAPABILITY_LAST).filter(|one| !CAPABILITIES_KEPT.contains(one)) {
        plan.attempt(libc::SYS_prctl, [libc::PR_CAPBSET_DROP as u64, capability]);
    }
    // Search PATH for a plain name, as execvp(3) does. The empty path then fails with ENOENT.
    let is_path = config.program.contains('/');
    for directory in config.env.get("PATH").iter().filter(|_| !is_path).flat_map(|it| it.split(':'))
    {
        let path = plan.add_c_string(&Path::new(directory).join(&config.program).to_string_lossy());
        plan.attempt(libc::SYS_execve, [path, args, env]);
    }
    let path = plan.add_c_string(if is_path { &config.program } else { "" });
    let what = format!("run {}", config.program);
    plan.require(what, libc::SYS_execve, [path, args, env]);
}

/// Adds the user switch to the plan. It precedes the seccomp filter, which would intercept these
/// syscalls. The capabilities needed for the remaining setup are kept until `execve`.
fn become_user(plan: &mut SpawnPlan, GuestUser { uid, gid }: GuestUser, groups: &[u32]) {
    const VERSION: u32 = 0x2008_0522; // _LINUX_CAPABILITY_VERSION_3
    const KEPT: u32 = 1 << 8 | 1 << 21; // CAP_SETPCAP, CAP_SYS_ADMIN
    let what = format!("become user {uid}");
    let header = plan.add_bytes([VERSION, 0].map(u32::to_ne_bytes).concat());
    let kept = plan.add_bytes([KEPT, KEPT, 0, 0, 0, 0].map(u32::to_ne_bytes).concat());
    let count = groups.len() as u64;
    let groups = plan.add_bytes(groups.iter().flat_map(|group| group.to_ne_bytes()).collect());
    // Allow the user to open /dev/stdout and /dev/stderr, as under Docker.
    plan.attempt(libc::SYS_fchown, [1, uid.into(), u32::MAX.into()]);
    plan.attempt(libc::SYS_fchown, [2, uid.into(), u32::MAX.into()]);
    plan.require(what.clone(), libc::SYS_setgroups, [count, groups]);
    plan.require(what.clone(), libc::SYS_setgid, [gid.into()]);
    plan.require(what.clone(), libc::SYS_prctl, [libc::PR_SET_KEEPCAPS as u64, 1]);
    plan.require(what.clone(), libc::SYS_setuid, [uid.into()]);
    plan.require(what, libc::SYS_capset, [header, kept]);
}

/// Returns the plan that spawns a command in an existing sandbox, with its own input and output.
pub(crate) fn exec_plan(config: &Config, [read, written]: [OwnedFd; 2]) -> SpawnPlan {
    let (input, output) = (read.as_raw_fd(), written.as_raw_fd());
    let mut plan = SpawnPlan::default();
    plan.require("create a session", libc::SYS_setsid, []);
    // Make the input the controlling terminal, if it is a terminal.
    plan.attempt(libc::SYS_ioctl, [input as u64, libc::TIOCSCTTY, 0]);
    let directory = plan.add_c_string("/proc/1/cwd");
    plan.attempt(libc::SYS_chdir, [directory]);
    reset_and_exec(&mut plan, config, Some(input), [output; 2]);
    plan.keep_open(read).keep_open(written)
}

/// Returns the plan that spawns a workload command in the container's working directory.
pub(crate) fn command_plan(config: &Config, [stdout, stderr]: [OwnedFd; 2]) -> SpawnPlan {
    let mut plan = SpawnPlan::default();
    plan.require("create a session", libc::SYS_setsid, []);
    enter_workdir(&mut plan, config);
    reset_and_exec(&mut plan, config, None, [stdout.as_raw_fd(), stderr.as_raw_fd()]);
    plan.keep_open(stdout).keep_open(stderr)
}

fn enter_workdir(plan: &mut SpawnPlan, config: &Config) {
    let directory = config.container_workdir.as_ref().unwrap_or(&config.directory);
    let path = plan.add_c_string(directory);
    plan.require(format!("enter {directory}"), libc::SYS_chdir, [path]);
}

/// Spawns a process from a plan. Without root, maps the current user to root in a new user
/// namespace.
pub(crate) fn start(plan: &SpawnPlan, home: ProcessNamespaces<'_>) -> Result<i32, SpawnError> {
    let is_root = geteuid().is_root();
    let kinds = if is_root { NAMESPACES } else { NAMESPACES | libc::CLONE_NEWUSER };
    plan.start(home, kinds, |process| {
        if is_root || matches!(home, ProcessNamespaces::Join(_)) {
            return Ok(());
        }
        let (uid, gid) = (geteuid().as_raw(), getegid().as_raw());
        fs::write(format!("/proc/{process}/setgroups"), "deny")?;
        fs::write(format!("/proc/{process}/uid_map"), format!("0 {uid} 1"))?;
        fs::write(format!("/proc/{process}/gid_map"), format!("0 {gid} 1"))
    })
}

fn set_mode(path: &Path, mode: u32) -> io::Result<()> {
    fs::set_permissions(path, fs::Permissions::from_mode(mode))
}

fn hosts(name: &str, address: Option<IpAddr>) -> String {
    let own = address.map(|address| format!("{address} {name}\n"));
    format!("127.0.0.1 localhost\n{}", own.unwrap_or_default())
}

fn resolv_conf(net: &Net) -> String {
    let servers = net.nameservers().into_iter();
    let servers = servers.map(|server| format!("nameserver {}\n", server.ip()));
    let (domains, ndots) = net.search();
    let search = match &domains[..] {
        [] => String::new(),
        domains => format!("search {}\noptions ndots:{ndots}\n", domains.join(" ")),
    };
    servers.chain([search]).collect()
}

/// Returns /proc/meminfo for a machine with `all_bytes` of memory.
fn meminfo(all_bytes: u64) -> String {
    let all = all_bytes / 1024;
    let (free, cached) = (all / 4 * 3, all / 8);
    format!(
        "MemTotal: {all} kB\nMemFree: {free} kB\nMemAvailable: {free} kB\nBuffers: 0 kB\nCached: {cached} kB\n\
         SwapTotal: 0 kB\nSwapFree: 0 kB\n"
    )
}

/// Returns a random UUID, formatted as in /proc/sys/kernel/random/uuid.
pub(crate) fn random_uuid(random: &mut SeededRandom) -> String {
    let [high, low] = [random.next(), random.next()];
    format!(
        "{:08x}-{:04x}-4{:03x}-a{:03x}-{:012x}\n",
        high >> 32,
        high >> 16 & 0xffff,
        high & 0xfff,
        low >> 52,
        low & 0xffff_ffff_ffff
    )
}
