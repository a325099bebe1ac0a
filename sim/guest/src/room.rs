//! What a guest sees of the machine: its own layer over the real machine's files, made-up devices and processors, its
//! own name, and no network but the simulated one.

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
use squall_fault::SeededRandom;
use squall_host::Host;
use squall_host::net::Net;

use crate::birth::{BirthError, BirthPlan, ProcessNamespaces};
use crate::calls;
use crate::clock;
use crate::config::Config;
use crate::inside::{GuestRoot, show_nothing_below};
use crate::kept::{be_like, copy_folder};
use crate::settings::GuestUser;
use crate::shown::{self, VisibleFiles};
use crate::store::remove_all;
use crate::subordinate::is_administrator;

pub(crate) struct MachineSetup<'a> {
    pub(crate) config: &'a Config,
    pub(crate) host: &'a Host,
    pub(crate) address: Option<IpAddr>,
    /// Folders that other machines have, too, and where they really are.
    pub(crate) volumes: Vec<(String, PathBuf)>,
}

/// Namespaces of every guest. One who is not root has a user namespace first, in which he may do the rest.
const NAMESPACES: i32 = libc::CLONE_NEWNS
    | libc::CLONE_NEWPID
    | libc::CLONE_NEWNET
    | libc::CLONE_NEWUTS
    | libc::CLONE_NEWIPC
    | libc::CLONE_NEWCGROUP;

/// The capabilities that Docker leaves to containers, by number (capabilities(7)).
const CAPABILITIES_KEPT: [u64; 13] = [0, 1, 3, 4, 5, 6, 7, 8, 10, 13, 18, 29, 31];
const CAPABILITY_LAST: u64 = 40;

/// What /proc would tell of the real machine.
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

/// What /sys tells programs that look for processors.
const SYS: [(&str, &str); 5] = [
    ("devices/system/cpu/online", "0\n"),
    ("devices/system/cpu/possible", "0\n"),
    ("devices/system/cpu/present", "0\n"),
    ("kernel/mm/transparent_hugepage/enabled", "always [madvise] never\n"),
    ("kernel/mm/transparent_hugepage/hpage_pmd_size", "2097152\n"),
];

/// Where a machine's files are: `files` has its layer, everything else is made anew at each start.
pub(crate) struct MachineFolder<'a> {
    pub(crate) folder: &'a Path,
    pub(crate) shown: &'a VisibleFiles,
}

impl MachineFolder<'_> {
    /// The layer, which a guest may have had since an earlier start.
    fn layer(&self) -> io::Result<GuestRoot> {
        let layer = GuestRoot::of(&self.folder.join("files"))?;
        match &self.shown.image {
            Some(image) => layer.over(image),
            None => Ok(layer),
        }
    }

    /// Where a folder of the layer is below `files`, by a path without links. It is made if it is not there.
    fn folder(&self, path: impl AsRef<Path>) -> io::Result<String> {
        let folder = self.layer()?.folder(path)?;
        let files = fs::canonicalize(self.folder.join("files"))?;
        let inside = folder.strip_prefix(files).unwrap_or(Path::new(""));
        Ok(format!("/{}", inside.display()))
    }

    /// The file with the machine's clocks.
    pub(crate) fn clock(&self) -> PathBuf {
        self.folder.join(clock::FILE.trim_start_matches('/'))
    }

    /// The pipe that is `/dev/urandom`.
    pub(crate) fn random(&self) -> PathBuf {
        self.folder.join("dev/urandom")
    }

    /// Makes everything but the layer, empty.
    pub(crate) fn clear(&self) -> io::Result<()> {
        for folder in ["below", "dev", "memory", "proc", "root", "work"] {
            remove_all(&self.folder.join(folder))?;
            fs::create_dir(self.folder.join(folder))?;
        }
        fs::create_dir_all(self.folder.join("files"))?;
        open_to_all(&self.folder.join("files"), 0o755)?;
        fs::File::create(self.clock())?;
        open_to_all(&self.clock(), 0o666)?;
        for node in ["null", "zero", "full", "tty"] {
            fs::File::create(self.folder.join("dev").join(node))?;
        }
        let mode = Mode::from_raw_mode(0o666);
        rustix::fs::mknodat(CWD, self.random(), FileType::Fifo, mode, 0)?;
        open_to_all(&self.random(), 0o666)?;
        fs::create_dir(self.folder.join("dev/shm"))?;
        open_to_all(&self.folder.join("dev/shm"), 0o1777)?;
        let links = [
            ("urandom", "random"),
            ("/proc/self/fd", "fd"),
            ("/proc/self/fd/0", "stdin"),
            ("/proc/self/fd/1", "stdout"),
            ("/proc/self/fd/2", "stderr"),
        ];
        for (target, name) in links {
            symlink(target, self.folder.join("dev").join(name))?;
        }
        Ok(())
    }

    /// Makes everything in the layer that is not itself a layer over other files, unless it is there since an earlier
    /// start.
    fn move_files_in(&self) -> io::Result<()> {
        let layer = self.layer()?;
        if self.shown.image.is_none() {
            self.be_like_this_machine(&layer)?;
        }
        for (path, target) in &self.shown.links {
            layer.link(path, target)?;
        }
        for (path, from) in self.shown.files.iter().filter(|(path, _)| !layer.has(path)) {
            if let Ok(content) = fs::read(from) {
                let mode = fs::metadata(from)?.mode() & 0o7777;
                layer.write(path, &content, mode)?;
            }
        }
        Ok(())
    }

    /// Gives a guest that has no image what every system has.
    fn be_like_this_machine(&self, layer: &GuestRoot) -> io::Result<()> {
        let shown = self.shown;
        for folder in &shown.empty {
            as_it_is(layer, folder, folder)?;
        }
        for (folder, from) in shown.folders.iter().filter(|(folder, _)| !layer.has(folder)) {
            as_it_is(layer, folder, from)?;
            // Another user gets there, too, as he would in a container.
            for around in folder.ancestors().skip(1) {
                let own = layer.folder(around)?;
                open_to_all(&own, fs::metadata(&own)?.mode() & 0o7777 | 0o111)?;
            }
        }
        if !layer.has(Path::new("etc/shadow")) {
            layer.write(Path::new("etc/shadow"), shadow().as_bytes(), 0o640)?;
        }
        for path in shown::private() {
            let around: Vec<&Path> = path.ancestors().skip(1).collect();
            for folder in around.into_iter().rev() {
                as_it_is(layer, folder, folder)?;
            }
            layer.hide(&path)?;
        }
        Ok(())
    }

    /// The way from a new process to the program, which writes to `output`.
    pub(crate) fn furnish(
        &self,
        resident: &MachineSetup<'_>,
        output: RawFd,
        random: &mut SeededRandom,
    ) -> io::Result<BirthPlan> {
        let MachineSetup { config, host, address, volumes } = resident;
        let layer = self.layer()?;
        for folder in ["/dev", "/proc"] {
            layer.folder(folder)?;
        }
        self.move_files_in()?;
        let put = |path: &str, content: &[u8]| layer.write(Path::new(path), content, 0o644);
        put("etc/hosts", hosts(host.name(), *address).as_bytes())?;
        put("etc/resolv.conf", resolv_conf(&host.net).as_bytes())?;
        put("etc/hostname", format!("{}\n", host.name()).as_bytes())?;
        for (path, content) in SYS {
            put(&format!("sys/{path}"), content.as_bytes())?;
        }
        let files: Vec<(String, Bytes)> = host.files.all().collect();
        let is_file = |place: &&String| files.iter().any(|(path, _)| path == *place);
        let volumes = volumes.iter().map(|(folder, _)| folder);
        let folders = config.folders.iter().chain(volumes);
        for folder in folders.filter(|place| !is_file(place)) {
            layer.folder(folder)?;
        }
        for folder in host.files.covered().iter().map(Path::new) {
            let has_own = self.shown.folders.iter().any(|(place, _)| place.starts_with(folder));
            if !has_own {
                // Where the kernel cannot hide them, those of this machine stay.
                let _ = show_nothing_below(&layer.folder(folder)?);
            }
        }
        for (path, content) in &files {
            put(path, content)?;
        }
        let mut birth = BirthPlan::default();
        self.move_in(&mut birth, resident, random)?;
        interface::connect(&mut birth, *address);
        // What nobody has mapped is not found with any process.
        let pages = config.limits.memory_bytes / 4_096;
        set(&mut birth, "/proc/sys/kernel/shmall", &pages.to_string());
        for path in OF_KERNEL.map(|name| format!("/proc/{name}")) {
            if Path::new(&path).exists() {
                bind(&mut birth, "protect this machine", &path, &path);
                protect(&mut birth, &path);
            }
        }
        become_nobody_special(&mut birth, config, None, output);
        Ok(birth)
    }

    fn move_in(
        &self,
        birth: &mut BirthPlan,
        resident: &MachineSetup<'_>,
        random: &mut SeededRandom,
    ) -> io::Result<()> {
        // Signals to its group must not reach whoever started us.
        birth.must("have a session of its own", libc::SYS_setsid, []);
        let name = resident.host.name();
        let length = name.len() as u64;
        let name = birth.text(name);
        birth.may(libc::SYS_sethostname, [name, length]);
        let (none, root) = (birth.text("none"), birth.text("/"));
        let private = libc::MS_REC | libc::MS_PRIVATE;
        let what = "have mounts of its own";
        birth.must(what, libc::SYS_mount, [none, root, 0, private, 0]);
        // Paths are short from here on, since programs see them in /proc/self/mounts.
        let here = birth.text(&self.folder.to_string_lossy());
        birth.must("enter its folder", libc::SYS_chdir, [here]);
        self.lay_layers(birth, &resident.volumes)?;
        for (folder, place) in &resident.volumes {
            self.fill(folder, place)?;
            let (from, to) = (place.to_string_lossy(), format!("root{}", self.folder(folder)?));
            let what = format!("mount {folder}");
            bind(birth, what, &from, &to);
        }
        self.limit_writes(birth, resident.config)?;
        mount(birth, "mount /proc", "proc", "root/proc", "proc", 0, "");
        for (file, text) in PROC {
            let own = format!("proc/{}", file.replace('/', "."));
            let text = match file {
                "meminfo" => memory(resident.config.limits.memory_bytes),
                _ if file.contains("random") => identity(random),
                _ => text.to_owned(),
            };
            fs::write(self.folder.join(&own), text)?;
            let what = format!("hide /proc/{file}");
            bind(birth, what, &own, &format!("root/proc/{file}"));
        }
        bind(birth, "mount /dev", "dev", "root/dev");
        for node in ["null", "zero", "full", "tty"] {
            let what = format!("mount /dev/{node}");
            let (real, own) = (format!("/dev/{node}"), format!("root/dev/{node}"));
            bind(birth, what, &real, &own);
            protect(birth, &own); // they are those of this machine, with owner, rights and times
        }
        let new_root = birth.text("root");
        birth.must("enter its files", libc::SYS_chdir, [new_root]);
        let here = birth.text(".");
        let what = "leave the files of this machine";
        birth.must(what, libc::SYS_pivot_root, [here, here]);
        birth.must(what, libc::SYS_umount2, [here, libc::MNT_DETACH as u64]);
        birth.must(what, libc::SYS_chdir, [root]);
        let Config { folder, inside, .. } = resident.config;
        let folder = inside.as_ref().unwrap_or(folder);
        let place = birth.text(folder);
        birth.must(format!("enter {folder}"), libc::SYS_chdir, [place]);
        Ok(())
    }

    /// Lays the guest's files over those that it sees, but for the folders that are volumes.
    fn lay_layers(&self, birth: &mut BirthPlan, volumes: &[(String, PathBuf)]) -> io::Result<()> {
        bind(birth, "show its files", "files", "root");
        let rights = if is_administrator() { "" } else { ",userxattr" };
        let is_volume = |place: &Path| volumes.iter().any(|(folder, _)| Path::new(folder) == place);
        let folders = self.shown.folders.iter().filter(|(place, _)| !is_volume(place));
        for (index, (place, from)) in folders.enumerate() {
            let from = from.to_string_lossy();
            let place = self.folder(place)?;
            if place.contains(SEPARATORS) {
                let message = format!(
                    "`{place}` cannot be shown to a real program: rename it, without `,`, `:` and `\\`"
                );
                return Err(io::Error::other(message));
            }
            let [below, work] = ["below", "work"].map(|folder| format!("{folder}/{index}"));
            for folder in [&below, &work] {
                fs::create_dir_all(self.folder.join(folder))?;
            }
            // Programs see this path, which has another length on another machine.
            bind(birth, format!("show {from}"), &from, &below);
            // The layer of a folder lies in that of the folder around it, where nobody sees it. `index` would not have that.
            let layers =
                format!("lowerdir={below},upperdir=files{place},workdir={work},index=off{rights}");
            let what = format!("lay its files over those of {from} (overlay)");
            let to = format!("root{place}");
            mount(birth, what, "overlay", &to, "overlay", libc::MS_NODEV, &layers);
        }
        Ok(())
    }
}

impl MachineFolder<'_> {
    /// Gives a new volume what the guest has in its place, as Docker does.
    fn fill(&self, folder: &str, place: &Path) -> io::Result<()> {
        let Some(image) = &self.shown.image else {
            return Ok(());
        };
        if fs::read_dir(place)?.next().is_some() {
            return Ok(());
        }
        match self.shown.folders.get(Path::new(folder)) {
            Some(mounted) => copy_folder(mounted, place),
            None => match GuestRoot::of(image)?.place(Path::new(folder)) {
                Ok(own) => copy_folder(&own, place),
                Err(_) => return Ok(()), // the image has nothing there
            },
        }
        .map(drop)
    }

    /// Mounts folders in memory, and has everything else be only read if the container says so.
    fn limit_writes(&self, birth: &mut BirthPlan, config: &Config) -> io::Result<()> {
        for (index, folder) in config.in_memory.iter().enumerate() {
            let own = format!("memory/{index}");
            fs::create_dir_all(self.folder.join(&own))?;
            open_to_all(&self.folder.join(&own), 0o1777)?;
            let to = format!("root{}", self.folder(folder)?);
            bind(birth, format!("mount {folder}"), &own, &to);
        }
        let is_inside =
            |folder: &String| config.protected.iter().any(|it| Path::new(folder).starts_with(it));
        for folder in config.volumes.iter().filter(|it| config.is_read_only || is_inside(it)) {
            let place = format!("root{}", self.folder(folder)?);
            set_apart(birth, folder, &place);
        }
        let mut only_read = Vec::new();
        if config.is_read_only {
            only_read.push("root".to_owned());
        }
        for path in &config.protected {
            let (around, name) = path.rsplit_once('/').unwrap_or_default();
            let place = format!("root{}/{name}", self.folder(format!("{around}/"))?);
            set_apart(birth, path, &place);
            only_read.push(place);
        }
        let nothing = birth.text("");
        let flags = libc::MS_BIND | libc::MS_REMOUNT | libc::MS_RDONLY;
        for place in only_read {
            let place = birth.text(&place);
            let args = [nothing, place, nothing, flags, 0];
            birth.must("have files that are only read", libc::SYS_mount, args);
        }
        Ok(())
    }
}

/// Makes a folder of the layer with the owner and the rights of one of this machine, unless it is there.
fn as_it_is(layer: &GuestRoot, folder: &Path, here: &Path) -> io::Result<()> {
    if layer.has(folder) {
        return Ok(());
    }
    let own = layer.folder(folder)?;
    match fs::metadata(here) {
        Ok(about) => be_like(&fs::File::open(own)?, &about),
        Err(_) => Ok(()),
    }
}

/// What separates folders in the options of an overlay.
const SEPARATORS: [char; 3] = [',', ':', '\\'];

/// Users without a password, as images have them: who checks one asks here.
fn shadow() -> String {
    let users = fs::read_to_string("/etc/passwd").unwrap_or_default();
    let names = users.lines().filter_map(|user| user.split(':').next());
    names.map(|name| format!("{name}:*:19000:0:99999:7:::\n")).collect()
}

fn mount(
    birth: &mut BirthPlan,
    what: impl Into<String>,
    from: &str,
    to: &str,
    kind: &str,
    flags: u64,
    data: &str,
) {
    let [from, to, kind, data] = [from, to, kind, data].map(|text| birth.text(text));
    birth.must(what, libc::SYS_mount, [from, to, kind, flags, data]);
}

/// Shows a file or a folder in another place, too.
fn bind(birth: &mut BirthPlan, what: impl Into<String>, from: &str, to: &str) {
    mount(birth, what, from, to, "", libc::MS_BIND, "");
}

/// Mounts a place on itself, with what is mounted in it, so that it can have rights of its own.
fn set_apart(birth: &mut BirthPlan, path: &str, place: &str) {
    let what = format!("mount {path}");
    mount(birth, what, place, place, "", libc::MS_BIND | libc::MS_REC, "");
}

/// Sets something for a guest alone, by a file of /proc.
fn set(birth: &mut BirthPlan, path: &str, value: &str) {
    let path = birth.text(path);
    let (text, length) = (birth.text(value), value.len() as u64);
    let here = libc::AT_FDCWD as u64;
    birth.may(libc::SYS_openat, [here, path, libc::O_WRONLY as u64]);
    birth.may_on_made(libc::SYS_write, [0, text, length]);
}

/// What is below /proc and concerns the real kernel. It is not the guest's to change.
const OF_KERNEL: [&str; 5] = ["sys", "sysrq-trigger", "irq", "bus", "fs"];

/// Has nothing be changed by this path. Who is not root may not change it anyway.
fn protect(birth: &mut BirthPlan, path: &str) {
    let (path, nothing) = (birth.text(path), birth.text(""));
    let narrower = libc::MS_NOSUID | libc::MS_NOEXEC;
    let read_only = libc::MS_BIND | libc::MS_REMOUNT | libc::MS_RDONLY | narrower;
    let args = [nothing, path, nothing, read_only, 0];
    if is_administrator() {
        birth.must("protect this machine", libc::SYS_mount, args)
    } else {
        birth.may(libc::SYS_mount, args)
    }
}

/// Leaves everything behind that a process inherits, and becomes the program. Without an input it reads nothing.
fn become_nobody_special(
    birth: &mut BirthPlan,
    config: &Config,
    input: Option<RawFd>,
    output: RawFd,
) {
    // Whatever a guest has that is not seen as its memory, such as full pipes: if it is too much for this machine, the
    // kernel ends the guest, and nothing else.
    set(birth, "/proc/self/oom_score_adj", "1000");
    let output = output as u64;
    let (null, here) = (birth.text("/dev/null"), libc::AT_FDCWD as u64);
    match input {
        Some(input) => birth.must("read input", libc::SYS_dup2, [input as u64, 0]),
        None => {
            birth.may(libc::SYS_openat, [here, null, libc::O_RDONLY as u64]);
            birth.may_on_made(libc::SYS_dup2, [0, 0]);
        }
    }
    birth.must("write output", libc::SYS_dup2, [output, 1]);
    birth.must("write output", libc::SYS_dup2, [output, 2]);
    let on_exec = libc::CLOSE_RANGE_CLOEXEC.into();
    let all = [3, u64::from(u32::MAX), on_exec];
    birth.must("close files", libc::SYS_close_range, all);
    // `select` must not write back how much of the real timeout is left.
    let persona = (libc::ADDR_NO_RANDOMIZE | libc::STICKY_TIMEOUTS) as u64;
    birth.must("have fixed addresses", libc::SYS_personality, [persona]);
    let [what, fault] = [libc::PR_SET_TSC, libc::PR_TSC_SIGSEGV].map(|word| word as u64);
    birth.must("hide the processor's clock", libc::SYS_prctl, [what, fault]);
    let nothing = birth.bytes(vec![0; 64]);
    for signal in 1..65 {
        birth.may(libc::SYS_rt_sigaction, [signal, nothing, 0, 8]);
    }
    let set = libc::SIG_SETMASK as u64;
    birth.may(libc::SYS_rt_sigprocmask, [set, nothing, 0, 8]);
    birth.may(libc::SYS_umask, [0o022]);
    let limits = [
        (libc::RLIMIT_NOFILE, 65_536, 65_536),
        (libc::RLIMIT_STACK, 8 << 20, libc::RLIM_INFINITY),
        // With 0 the kernel would still start what this machine has for core dumps.
        (libc::RLIMIT_CORE, 1, 1),
        // We look at what a guest really has.
        (libc::RLIMIT_DATA, libc::RLIM_INFINITY, libc::RLIM_INFINITY),
        (libc::RLIMIT_MEMLOCK, 8 << 20, 8 << 20),
    ];
    for (what, soft, hard) in limits {
        let limit = birth.bytes([soft, hard].map(u64::to_ne_bytes).concat());
        birth.may(libc::SYS_prlimit64, [0, u64::from(what), limit, 0]);
    }
    let path = birth.text(&config.program);
    let args = birth.list(config.args.iter().cloned());
    let env = config.env.iter();
    let env = birth.list(env.map(|(name, value)| format!("{name}={value}")));
    let filter = calls::filter();
    let count = filter.len() as u64 / 8;
    let filter = birth.bytes(filter);
    let filter = birth.bytes([count.to_ne_bytes(), filter.to_ne_bytes()].concat()); // struct sock_fprog
    if config.user != GuestUser::ROOT && geteuid().is_root() {
        become_user(birth, config.user, &config.groups);
    }
    let set = [libc::SECCOMP_SET_MODE_FILTER.into(), 0, filter];
    birth.must("have its calls filtered", libc::SYS_seccomp, set);
    for capability in (0..=CAPABILITY_LAST).filter(|one| !CAPABILITIES_KEPT.contains(one)) {
        birth.may(libc::SYS_prctl, [libc::PR_CAPBSET_DROP as u64, capability]);
    }
    let what = format!("run {}", config.program);
    birth.must(what, libc::SYS_execve, [path, args, env]);
}

/// Becomes a user before the filter is there, which would stop these calls, and keeps the rights to set that one up until it
/// is the program.
fn become_user(birth: &mut BirthPlan, GuestUser { uid, gid }: GuestUser, groups: &[u32]) {
    const VERSION: u32 = 0x2008_0522; // _LINUX_CAPABILITY_VERSION_3
    const KEPT: u32 = 1 << 8 | 1 << 21; // CAP_SETPCAP, CAP_SYS_ADMIN
    let what = format!("become user {uid}");
    let header = birth.bytes([VERSION, 0].map(u32::to_ne_bytes).concat());
    let kept = birth.bytes([KEPT, KEPT, 0, 0, 0, 0].map(u32::to_ne_bytes).concat());
    let count = groups.len() as u64;
    let groups = birth.bytes(groups.iter().flat_map(|group| group.to_ne_bytes()).collect());
    // It may open /dev/stdout, as under Docker.
    birth.may(libc::SYS_fchown, [1, uid.into(), u32::MAX.into()]);
    birth.must(what.clone(), libc::SYS_setgroups, [count, groups]);
    birth.must(what.clone(), libc::SYS_setgid, [gid.into()]);
    birth.must(what.clone(), libc::SYS_prctl, [libc::PR_SET_KEEPCAPS as u64, 1]);
    birth.must(what.clone(), libc::SYS_setuid, [uid.into()]);
    birth.must(what, libc::SYS_capset, [header, kept]);
}

/// The way to a program that lives with somebody else, with other input and output.
pub(crate) fn visit(config: &Config, [read, written]: [OwnedFd; 2]) -> BirthPlan {
    let (input, output) = (read.as_raw_fd(), written.as_raw_fd());
    let mut birth = BirthPlan::default();
    birth.must("have a session of its own", libc::SYS_setsid, []);
    // It has the terminal, if there is one.
    birth.may(libc::SYS_ioctl, [input as u64, libc::TIOCSCTTY, 0]);
    let folder = birth.text("/proc/1/cwd");
    birth.may(libc::SYS_chdir, [folder]);
    become_nobody_special(&mut birth, config, Some(input), output);
    birth.with(read).with(written)
}

/// Starts what is furnished; who is not root becomes it for the new process.
pub(crate) fn start(birth: &BirthPlan, home: ProcessNamespaces<'_>) -> Result<i32, BirthError> {
    let is_root = geteuid().is_root();
    let kinds = if is_root { NAMESPACES } else { NAMESPACES | libc::CLONE_NEWUSER };
    birth.start(home, kinds, |process| {
        if is_root || matches!(home, ProcessNamespaces::Of(_)) {
            return Ok(());
        }
        let (uid, gid) = (geteuid().as_raw(), getegid().as_raw());
        fs::write(format!("/proc/{process}/setgroups"), "deny")?;
        fs::write(format!("/proc/{process}/uid_map"), format!("0 {uid} 1"))?;
        fs::write(format!("/proc/{process}/gid_map"), format!("0 {gid} 1"))
    })
}

fn open_to_all(path: &Path, mode: u32) -> io::Result<()> {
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

/// What /proc/meminfo says of a machine with so much memory.
fn memory(all_bytes: u64) -> String {
    let all = all_bytes / 1024;
    let (free, cached) = (all / 4 * 3, all / 8);
    format!(
        "MemTotal: {all} kB\nMemFree: {free} kB\nMemAvailable: {free} kB\nBuffers: 0 kB\nCached: {cached} kB\n\
         SwapTotal: 0 kB\nSwapFree: 0 kB\n"
    )
}

/// A UUID as Linux writes it.
pub(crate) fn identity(random: &mut SeededRandom) -> String {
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
