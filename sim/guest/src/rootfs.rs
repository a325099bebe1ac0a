//! Builds a guest's environment: an overlayfs root over its image or local directories, synthetic
//! /dev, /proc and /sys entries, its hostname, and namespaces that isolate it from the real
//! network.

mod container_files;
mod init;
mod interface;
mod procfs;
mod project;
mod shared_view;
mod sysfs;
mod template;

use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::net::IpAddr;
use std::os::fd::OwnedFd;
use std::os::unix::fs::{MetadataExt, PermissionsExt, symlink};
use std::path::{Path, PathBuf};

use rustix::fs::{CWD, FileType, Mode};
use rustix::process::{Resource, geteuid, getrlimit};
use squall_antithesis::{DIRECTORY_MAX_BYTES, EXECUTABLES, MESSAGE_DIRECTORY};
use squall_host::Host;
use squall_host::container::{RLIMITS, SHM_DIRECTORY};
use squall_host::net::Net;

use crate::clock;
use crate::config::Config;
use crate::filesystem::{GuestFiles, disk_mount_point, remove_all, volumes};
use crate::machine::kernel::PERSONALITY;
use crate::machine::procfs::TMPFS_SOURCE;
use crate::mounts::VisibleFiles;
use crate::safe_open::GuestRoot;
use crate::settings::GuestUser;
use crate::snapshot::copy_ownership;
use crate::spawn::{AT_FDCWD, SpawnPlan};
use crate::userns::is_real_root;

pub(crate) use container_files::reset_layer;
pub(crate) use project::ProjectLayers;
pub(crate) use shared_view::SharedView;
pub(crate) use template::LayerCache;

pub(crate) struct SandboxSetup<'a> {
    pub(crate) config: &'a Config,
    pub(crate) host: &'a Host,
    pub(crate) address: Option<IpAddr>,
    pub(crate) files: &'a GuestFiles,
}

impl SandboxSetup<'_> {
    fn hostname(&self) -> &str {
        self.config.container.hostname.as_deref().unwrap_or(self.host.name())
    }
}

const CAPABILITY_LAST: u64 = 40;

/// The directory that backs a sandbox. Its `files` subdirectory is the persistent upper layer;
/// everything else is recreated at each start.
pub(crate) struct SandboxDirectory<'a> {
    pub(crate) directory: &'a Path,
    pub(crate) mounts: &'a VisibleFiles,
    pub(crate) cache: &'a LayerCache,
}

impl SandboxDirectory<'_> {
    /// Opens the upper layer, which the guest may have modified before a restart.
    fn layer(&self) -> io::Result<GuestRoot> {
        let layer = GuestRoot::new(&self.directory.join("files"))?;
        Ok(layer.with_lower(self.mounts.directories.clone()))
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
        for directory in ["below", "dev", "root", "sys", "work"] {
            remove_all(&self.directory.join(directory))?;
            fs::create_dir(self.directory.join(directory))?;
            set_mode(&self.directory.join(directory), 0o755)?;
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
        fs::hard_link(self.urandom_path(), self.directory.join("dev/random"))?;
        fs::create_dir(self.directory.join("dev/pts"))?;
        fs::create_dir(self.directory.join("dev/shm"))?;
        let links = [
            ("pts/ptmx", "ptmx"),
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

    /// Creates the directories and symlinks of the upper layer, unless they exist from an earlier
    /// start.
    fn populate_layer(&self, layer: &GuestRoot) -> io::Result<()> {
        for directory in ["/dev", "/proc", "/sys"] {
            layer.ensure_dir(directory)?;
        }
        if self.mounts.image.is_none() {
            self.create_base_directories(layer)?;
        }
        self.mounts.hide_git(layer)?;
        self.mounts.links.iter().try_for_each(|(path, target)| layer.link(path, target))
    }

    /// Creates the standard directories for a guest without an image, and hides private files in
    /// /etc.
    fn create_base_directories(&self, layer: &GuestRoot) -> io::Result<()> {
        let mounts = self.mounts;
        for directory in &mounts.empty {
            mirror_directory(layer, directory)?;
        }
        // A bind mount's path may contain symlinks or private directories, so it is created later.
        let is_new = |path: &&PathBuf| !mounts.binds.contains(*path) && !layer.exists(path);
        for directory in mounts.directories.keys().filter(is_new) {
            layer.ensure_dir(directory)?;
            // Make the ancestors searchable for non-root users, as in a container.
            for ancestor in directory.ancestors().skip(1) {
                let local = layer.ensure_dir(ancestor)?;
                set_mode(&local, fs::metadata(&local)?.mode() & 0o7777 | 0o111)?;
            }
        }
        if !layer.exists(Path::new("etc/shadow")) {
            layer.write(Path::new("etc/shadow"), shadow().as_bytes(), 0o640)?;
        }
        let private = self.cache.private_etc_paths().iter();
        let is_covered = |path: &Path| mounts.binds.iter().any(|bind| path.starts_with(bind));
        private.filter(|path| !is_covered(path)).try_for_each(|path| layer.whiteout(path))
    }

    /// Prepares the root file system and returns the plan that spawns the guest.
    pub(crate) fn build_rootfs(
        &self,
        setup: &SandboxSetup<'_>,
        filter: Vec<u8>,
    ) -> io::Result<SpawnPlan> {
        let SandboxSetup { config, host, address, .. } = setup;
        let layer = self.layer()?;
        let files = self.directory.join("files");
        self.cache.populate(&files, self.mounts, || self.populate_layer(&layer))?;

        let put = |path: &str, content: &[u8]| {
            let path = Path::new("/").join(path);
            if container_files::is_mounted_file(config, &path) {
                return Ok(());
            }
            layer.write(&path, content, 0o644).map(drop)
        };
        put("etc/hosts", hosts(setup).as_bytes())?;
        put("etc/resolv.conf", resolv_conf(&host.net).as_bytes())?;
        if self.mounts.image.is_none() {
            // These determine which addresses of a name glibc returns, and their order.
            put("etc/host.conf", b"multi on\n")?;
            put("etc/gai.conf", b"")?;
        }
        put("etc/hostname", format!("{}\n", setup.hostname()).as_bytes())?;

        container_files::populate(&layer, setup)?;
        let has_sdk = config.sdk_command_id.is_some();
        for (path, content) in EXECUTABLES.iter().filter(|_| has_sdk) {
            layer.write(Path::new(path), content, 0o755)?;
        }

        let mut plan = SpawnPlan::default();
        plan.disks.extend(disk_mount_point(self.directory));
        self.plan_mounts(&mut plan, setup)?;
        interface::configure_interfaces(&mut plan, *address);
        procfs::mask_kernel_entries(&mut plan, config.limits)?;
        if config.container.has_open_stdin {
            redirect_stdin_to_empty_fifo(&mut plan);
        } else {
            redirect_stdin_to_null(&mut plan);
        }

        if config.container.has_init {
            reset_and_exec(&mut plan, &init::install(self.directory, config)?, filter);
        } else {
            reset_and_exec(&mut plan, config, filter);
        }
        Ok(plan)
    }

    fn plan_mounts(&self, plan: &mut SpawnPlan, setup: &SandboxSetup<'_>) -> io::Result<()> {
        // Signals to the guest's process group must not reach our parent.
        plan.require("create a session", libc::SYS_setsid, []);
        let name = setup.hostname();
        let length = name.len() as u64;
        let name = plan.add_c_string(name);
        plan.attempt(libc::SYS_sethostname, [name, length]);
        let private = libc::MS_REC | libc::MS_PRIVATE;
        mount(plan, "make the mounts private", "none", "/", "", private, "");

        // Use short relative paths from here on, because guests see them in /proc/self/mounts.
        chdir(plan, "enter the sandbox directory", &self.directory.to_string_lossy());
        self.mount_files(plan, setup)?;
        self.limit_writes(plan, setup.config)?;
        mount(plan, "mount /proc", "proc", "root/proc", "proc", 0, "");
        sysfs::mount_sysfs(plan, self.directory, setup.config.limits)?;

        bind(plan, "mount /dev", "dev", "root/dev");
        mount_devpts(plan);
        mount_tmpfs(plan, Path::new(SHM_DIRECTORY), "root/dev/shm", setup.config);
        for node in ["null", "zero", "full", "tty"] {
            let what = format!("mount /dev/{node}");
            let real = format!("/dev/{node}");
            let target = format!("root/dev/{node}");
            bind(plan, what, &real, &target);
            remount_read_only(plan, &target); // these are the local machine's nodes, so protect their owner, mode and times
        }

        if setup.config.sdk_command_id.is_some() {
            // A separate tmpfs is unaffected by a full disk.
            fs::create_dir(self.directory.join(&MESSAGE_DIRECTORY[1..]))?;
            let to = format!("root{MESSAGE_DIRECTORY}");
            let options = format!("size={DIRECTORY_MAX_BYTES},nr_inodes=1m");
            mount(plan, "mount the message directory", "tmpfs", &to, "tmpfs", 0, &options);
        }

        chdir(plan, "enter the new root", "root");
        let here = plan.add_c_string(".");
        let what = "pivot to the new root";
        plan.require(what, libc::SYS_pivot_root, [here, here]);
        plan.require(what, libc::SYS_umount2, [here, libc::MNT_DETACH as u64]);
        chdir(plan, what, "/");
        enter_workdir(plan, setup.config);
        Ok(())
    }

    /// Mounts the overlays, volumes, tmpfs directories and bind-mounted files, parents first.
    fn mount_files(&self, plan: &mut SpawnPlan, setup: &SandboxSetup<'_>) -> io::Result<()> {
        bind(plan, "bind-mount the upper layer", "files", "root");

        // Directories that are not stored in the upper layer, with their local paths.
        let mut external = BTreeMap::new();
        let volumes = volumes(setup.host).map(|volume| Ok((volume.root()?, volume.mount_point)));
        let volumes = volumes.collect::<io::Result<Vec<_>>>()?;
        for (source, target) in &volumes {
            plan.disks.extend(disk_mount_point(source));
            external.insert(target.as_path(), source.clone());
        }

        let tmpfs: Vec<&Path> = setup.config.tmpfs_paths().map(Path::new).collect();
        let targets = self
            .mounts
            .directories
            .keys()
            .chain(&self.mounts.binds)
            .chain(&self.mounts.nested_volumes);
        let mut targets: Vec<&Path> =
            targets.map(PathBuf::as_path).chain(external.keys().chain(&tmpfs).copied()).collect();
        let directories = setup.config.volumes.iter().map(Path::new);
        targets.extend(directories.filter(|path| setup.config.is_in_tmpfs(path)));
        targets.sort_unstable();
        targets.dedup();

        let mut mounted_volumes = Vec::new();
        for (index, target) in targets.into_iter().enumerate() {
            let is_file = self.mounts.is_bound_file(target);
            let path = if is_file { self.file_path(target)? } else { self.ensure_dir(target)? };
            check_mount_point(&path, &mounted_volumes)?;
            mounted_volumes.extend(external.get(target).map(|source| (path.clone(), source)));

            let mut parents = target.ancestors().skip(1);
            let parent = parents.find(|path| external.contains_key(path) || tmpfs.contains(path));
            if parent.is_some_and(|parent| tmpfs.contains(&parent)) {
                create_mount_point(plan, &path, is_file);
            } else if let Some((parent, source)) = parent.and_then(|it| external.get_key_value(it))
            {
                let root = GuestRoot::new(source)?;
                let rest = target.trim_prefix(parent);
                if !is_file {
                    root.ensure_dir(rest)?;
                } else if !root.exists(rest) {
                    root.write(rest, b"", 0o644)?;
                }
            }

            let what = format!("mount {path}");
            let mount_point = format!("root{path}");
            match (external.get(target), self.mounts.directories.get(target)) {
                _ if tmpfs.contains(&target) => {
                    mount_tmpfs(plan, target, &mount_point, setup.config)
                }
                (Some(source), _) => bind(plan, what, &source.to_string_lossy(), &mount_point),
                (None, Some(source)) => {
                    let mut lower = vec![source.clone()];
                    if let Some(tree) = setup.config.trees.get(target) {
                        let mut layers = setup.files.project_layers.lock();
                        let layers = layers.get_or_insert_with(|| Box::new(ProjectLayers::new()));
                        plan.disks.insert(layers.disk.directory.clone());
                        lower = layers.prepare(tree, index)?;
                    }
                    self.mount_overlay(plan, index, &lower, &path)?;
                }
                // An empty volume, or a file. As on Docker, it cannot be removed or replaced.
                (None, None) => bind(plan, what, &format!("files{path}"), &mount_point),
            }
        }
        Ok(())
    }

    /// Returns the path of a file within the upper layer, with a symlink-free parent directory.
    fn file_path(&self, path: &Path) -> io::Result<String> {
        let parent = self.ensure_dir(path.parent().unwrap_or(path))?;
        let path = Path::new(&parent).join(path.file_name().unwrap_or_default());
        Ok(path.to_string_lossy().into_owned())
    }

    /// Mounts an overlay at `target`, with local directories as its lower layers, uppermost first.
    fn mount_overlay(
        &self,
        plan: &mut SpawnPlan,
        index: usize,
        lower: &[PathBuf],
        target: &str,
    ) -> io::Result<()> {
        if target.contains(SEPARATORS) {
            let message = format!(
                "cannot mount `{target}` in a guest: overlayfs paths must not contain `,`, \
                 `:` or `\\`; rename the directory"
            );
            return Err(io::Error::other(message));
        }
        let work = format!("work/{index}");
        fs::create_dir_all(self.directory.join(&work))?;
        let below = Vec::from_iter((0..lower.len()).map(|layer| match layer {
            0 => format!("below/{index}"),
            layer => format!("below/{index}.{layer}"),
        }));
        // Bind to a fixed path: guests see `lowerdir`, and the real path's length varies between
        // machines.
        for (from, to) in lower.iter().map(|path| path.to_string_lossy()).zip(&below) {
            fs::create_dir_all(self.directory.join(to))?;
            bind(plan, format!("bind-mount {from}"), &from, to);
        }
        let layers = overlay_options(&below.join(":"), &format!("files{target}"), &work);
        let what = format!("mount an overlay on {target}");
        let to = format!("root{target}");
        mount(plan, what, "overlay", &to, "overlay", libc::MS_NODEV, &layers);
        Ok(())
    }

    /// Applies the container's read-only settings.
    fn limit_writes(&self, plan: &mut SpawnPlan, config: &Config) -> io::Result<()> {
        let is_inside = |directory: &String| {
            config.read_only_paths.iter().any(|it| Path::new(directory).starts_with(it))
        };
        for directory in config.volumes.iter().filter(|it| config.is_read_only || is_inside(it)) {
            let target = format!("root{}", self.ensure_dir(directory)?);
            bind_to_self(plan, directory, &target);
        }
        let mut read_only = Vec::new();
        if config.is_read_only {
            read_only.push("root".to_owned());
            let lower = self.mounts.directories.keys().filter(|path| path.parent().is_some());
            let lower = lower.filter(|path| !self.mounts.nested_volumes.contains(*path));
            for directory in lower.filter(|path| !self.mounts.binds.contains(*path)) {
                read_only.push(format!("root{}", self.ensure_dir(directory)?));
            }
        }
        for path in &config.read_only_paths {
            let target = format!("root{}", self.file_path(Path::new(path))?);
            bind_to_self(plan, path, &target);
            read_only.push(target);
        }
        // Without root, the layer is in the local /dev/shm, whose flags cannot be cleared.
        let locked = if geteuid().is_root() { 0 } else { libc::MS_NOSUID };
        let flags = libc::MS_BIND | libc::MS_REMOUNT | libc::MS_RDONLY | libc::MS_NODEV | locked;
        for target in read_only {
            mount(plan, "remount files read-only", "", &target, "", flags, "");
        }
        Ok(())
    }
}

fn overlay_options(lower: &str, upper: &str, work: &str) -> String {
    let xattr_option = if is_real_root() { "" } else { ",userxattr" };
    // A nested overlay's upper directory lies hidden inside its parent's, which requires `index=off`.
    format!("lowerdir={lower},upperdir={upper},workdir={work},index=off{xattr_option}")
}

/// Fails if a path includes a symlink in one of the shared volumes, which are given by mount point.
/// `mount` would follow it before the root is changed, and so leave the sandbox.
fn check_mount_point(path: &str, volumes: &[(String, &PathBuf)]) -> io::Result<()> {
    for (mount_point, source) in volumes {
        let Ok(rest) = Path::new(path).strip_prefix(mount_point) else { continue };
        if rest.ancestors().any(|it| source.join(it).is_symlink()) {
            let message = format!(
                "cannot mount `{path}`, which includes a symlink in the shared volume {mount_point}"
            );
            return Err(io::Error::other(message));
        }
    }
    Ok(())
}

/// Creates a directory in the layer with the owner and mode of the local one, unless it exists.
fn mirror_directory(layer: &GuestRoot, directory: &Path) -> io::Result<()> {
    if layer.exists(directory) {
        return Ok(());
    }
    let copy = layer.ensure_dir(directory)?;
    match fs::metadata(directory) {
        Ok(metadata) => copy_ownership(&fs::File::open(copy)?, &metadata),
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

pub(crate) fn mount(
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

/// Adds the container's tmpfs at `target` to the plan. Its files count towards the memory limit.
fn mount_tmpfs(plan: &mut SpawnPlan, target: &Path, to: &str, config: &Config) {
    let tmpfs = config.container.tmpfs_mounts.iter().find(|(path, _)| Path::new(path) == target);
    let tmpfs = tmpfs.map(|(_, options)| *options).unwrap_or_default();
    let size_bytes = config.limits.memory_bytes.saturating_add(1);
    let size_bytes = size_bytes.min(tmpfs.size_bytes.unwrap_or(u64::MAX));
    let image_mode = || {
        let image = config.mounts.image.as_ref().filter(|_| !target.starts_with("/dev"))?;
        Some(GuestRoot::new(image).ok()?.metadata(target).ok()?.mode() & 0o7777)
    };
    let mode = tmpfs.mode.or_else(image_mode).unwrap_or(0o1777);
    // Without root, file ownership is emulated.
    let owner = geteuid().is_root().then(|| format!(",uid={},gid={}", tmpfs.uid, tmpfs.gid));
    let options =
        format!("size={size_bytes},nr_inodes=1m,mode={mode:o}{}", owner.unwrap_or_default());
    let no_exec = if tmpfs.is_executable { 0 } else { libc::MS_NOEXEC };
    let flags = libc::MS_NOSUID | libc::MS_NODEV | no_exec;
    mount(plan, "mount a tmpfs", TMPFS_SOURCE, to, "tmpfs", flags, &options);
}

/// Adds a private instance of /dev/pts to the plan. Its pseudo-terminals count towards the local
/// machine's `kernel.pty.max`.
fn mount_devpts(plan: &mut SpawnPlan) {
    let tty_group = if geteuid().is_root() { ",gid=5" } else { "" };
    let options = format!("newinstance,ptmxmode=0666,mode=0620,max=256{tty_group}");
    let flags = libc::MS_NOSUID | libc::MS_NOEXEC;
    mount(plan, "mount /dev/pts", "devpts", "root/dev/pts", "devpts", flags, &options);
}

/// Adds the creation of a mount point to the plan, for a file system that exists only in the child.
fn create_mount_point(plan: &mut SpawnPlan, path: &str, is_file: bool) {
    let directories = path.match_indices('/').map(|(end, _)| &path[..end]);
    for directory in directories.chain((!is_file).then_some(path)) {
        let directory = plan.add_c_string(&format!("root{directory}"));
        plan.attempt(libc::SYS_mkdirat, [AT_FDCWD, directory, 0o755]);
    }
    if is_file {
        let file = plan.add_c_string(&format!("root{path}"));
        plan.attempt(libc::SYS_mknodat, [AT_FDCWD, file, u64::from(libc::S_IFREG | 0o644), 0]);
    }
}

/// Adds a bind mount to the plan.
fn bind(plan: &mut SpawnPlan, what: impl Into<String>, from: &str, to: &str) {
    mount(plan, what, from, to, "", libc::MS_BIND, "");
}

/// Bind-mounts a path recursively onto itself, so that it can have its own mount flags.
fn bind_to_self(plan: &mut SpawnPlan, path: &str, target: &str) {
    let what = format!("mount {path}");
    mount(plan, what, target, target, "", libc::MS_BIND | libc::MS_REC, "");
}

/// Adds a write to a /proc file to the plan, for settings that affect only the guest.
fn write_proc_setting(plan: &mut SpawnPlan, path: &str, value: &str) {
    let path = plan.add_c_string(path);
    let text = plan.add_c_string(value);
    let length = value.len() as u64;
    plan.attempt(libc::SYS_openat, [AT_FDCWD, path, libc::O_WRONLY as u64]);
    plan.attempt_on_last_fd(libc::SYS_write, [0, text, length]);
}

/// Remounts a path read-only. This may fail if Squall is not root, but then the guest has no write
/// permission for the path anyway.
fn remount_read_only(plan: &mut SpawnPlan, path: &str) {
    let path = plan.add_c_string(path);
    let nothing = plan.add_c_string("");
    let restrictions = libc::MS_NOSUID | libc::MS_NOEXEC;
    let read_only = libc::MS_BIND | libc::MS_REMOUNT | libc::MS_RDONLY | restrictions;
    let args = [nothing, path, nothing, read_only, 0];
    if is_real_root() {
        plan.require("mount kernel files read-only", libc::SYS_mount, args)
    } else {
        plan.attempt(libc::SYS_mount, args)
    }
}

fn redirect_stdin_to_null(plan: &mut SpawnPlan) {
    let null = plan.add_c_string("/dev/null");
    plan.attempt(libc::SYS_openat, [AT_FDCWD, null, libc::O_RDONLY as u64]);
    plan.attempt_on_last_fd(libc::SYS_dup3, [0, 0]);
}

/// Makes reads from stdin block: the fd is also the FIFO's only writer.
fn redirect_stdin_to_empty_fifo(plan: &mut SpawnPlan) {
    let path = plan.add_c_string("/dev/squall-stdin");
    let what = "create the standard input";
    plan.require(what, libc::SYS_mknodat, [AT_FDCWD, path, u64::from(libc::S_IFIFO | 0o666), 0]);
    plan.require(what, libc::SYS_openat, [AT_FDCWD, path, libc::O_RDWR as u64]);
    plan.attempt_on_last_fd(libc::SYS_dup3, [0, 0]);
    plan.attempt(libc::SYS_fchmod, [0, 0o666]); // the local umask still applies to `mknodat`
    plan.attempt(libc::SYS_unlinkat, [AT_FDCWD, path, 0]);
}

/// Resets all inherited process state, installs the seccomp filter, and executes the program.
fn reset_and_exec(plan: &mut SpawnPlan, config: &Config, filter: Vec<u8>) {
    let on_exec = libc::CLOSE_RANGE_CLOEXEC.into();
    let all = [3, u64::from(u32::MAX), on_exec];
    plan.require("close inherited fds", libc::SYS_close_range, all);
    plan.require("disable ASLR", libc::SYS_personality, [PERSONALITY]);
    let [what, fault] = [libc::PR_SET_TSC, libc::PR_TSC_SIGSEGV].map(|word| word as u64);
    plan.require("trap reads of the CPU's counter", libc::SYS_prctl, [what, fault]);

    let nothing = plan.add_bytes(vec![0; 64]);
    for signal in 1..65 {
        plan.attempt(libc::SYS_rt_sigaction, [signal, nothing, 0, 8]);
    }
    let set = libc::SIG_SETMASK as u64;
    plan.attempt(libc::SYS_rt_sigprocmask, [set, nothing, 0, 8]);

    plan.attempt(libc::SYS_umask, [0o022]);
    // Whether the kernel finds a huge page depends on the machine, and changes memory usage.
    plan.attempt(libc::SYS_prctl, [libc::PR_SET_THP_DISABLE as u64, 1]);
    set_resource_limits(plan, config);

    let args = plan.add_c_string_array(config.args.iter().cloned());
    let mut env = config.env.clone();
    env.extend(config.sdk_command_id.into_iter().flat_map(squall_antithesis::environment));
    let env = plan.add_c_string_array(env.iter().map(|(name, value)| format!("{name}={value}")));

    if config.user != GuestUser::ROOT && geteuid().is_root() {
        become_user(plan, config.user, &config.groups);
    } else if !config.groups.is_empty() && geteuid().is_root() {
        set_groups(plan, &config.groups);
    }
    plan.add_filter(filter);
    let kept = config.container.capabilities;
    for capability in (0..=CAPABILITY_LAST).filter(|number| !kept.contains(*number)) {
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

fn set_resource_limits(plan: &mut SpawnPlan, config: &Config) {
    for (resource, name, soft, hard) in RLIMITS {
        let mut set = |limits: [u64; 2]| {
            let limits = plan.add_bytes(limits.map(u64::to_ne_bytes).concat());
            plan.attempt(libc::SYS_prlimit64, [0, u64::from(resource), limits, 0]);
        };
        let is_emulated = resource == libc::RLIMIT_CPU;
        let configured = config.container.ulimits.get(name).copied().filter(|_| !is_emulated);
        // The soft limit applies even if the local hard limit is lower and cannot be raised.
        if let (Some((soft, _)), "nofile") = (configured, name) {
            let local = getrlimit(Resource::Nofile).maximum.unwrap_or(u64::MAX);
            set([soft.min(local), local]);
        }
        set(configured.unwrap_or((soft, hard)).into());
    }
}

fn set_groups(plan: &mut SpawnPlan, groups: &[u32]) {
    let list = plan.add_bytes(groups.iter().flat_map(|group| group.to_ne_bytes()).collect());
    plan.require("set the supplementary groups", libc::SYS_setgroups, [groups.len() as u64, list]);
}

/// Adds the user switch to the plan. It precedes the seccomp filter, which would intercept these
/// syscalls. The capabilities needed for the remaining setup are kept until `execve`.
fn become_user(plan: &mut SpawnPlan, GuestUser { uid, gid }: GuestUser, groups: &[u32]) {
    const VERSION: u32 = 0x2008_0522; // _LINUX_CAPABILITY_VERSION_3
    const KEPT: u32 = 1 << 8 | 1 << 21; // CAP_SETPCAP, CAP_SYS_ADMIN
    let what = format!("become user {uid}");
    let header = plan.add_bytes([VERSION, 0].map(u32::to_ne_bytes).concat());
    let kept = plan.add_bytes([KEPT, KEPT, 0, 0, 0, 0].map(u32::to_ne_bytes).concat());
    // Allow the user to open /dev/stdout and /dev/stderr, as under Docker.
    plan.attempt(libc::SYS_fchown, [1, uid.into(), u32::MAX.into()]);
    plan.attempt(libc::SYS_fchown, [2, uid.into(), u32::MAX.into()]);
    set_groups(plan, groups);
    plan.require(what.clone(), libc::SYS_setgid, [gid.into()]);
    plan.require(what.clone(), libc::SYS_prctl, [libc::PR_SET_KEEPCAPS as u64, 1]);
    plan.require(what.clone(), libc::SYS_setuid, [uid.into()]);
    plan.require(what, libc::SYS_capset, [header, kept]);
}

/// Returns the plan that spawns a command in an existing sandbox, with its own input and output.
pub(crate) fn exec_plan(
    config: &Config,
    [read, written]: [OwnedFd; 2],
    filter: Vec<u8>,
) -> SpawnPlan {
    let mut plan = SpawnPlan::default();
    plan.require("create a session", libc::SYS_setsid, []);
    // Make the input the controlling terminal, if it is a terminal.
    plan.attempt(libc::SYS_ioctl, [0, libc::TIOCSCTTY, 0]);
    let directory = plan.add_c_string("/proc/1/cwd");
    plan.attempt(libc::SYS_chdir, [directory]);
    reset_and_exec(&mut plan, config, filter);
    plan.redirect(read, &[0]).redirect(written, &[1, 2])
}

/// Returns the plan that spawns a command in the container's working directory.
pub(crate) fn command_plan(
    config: &Config,
    stdin: Option<OwnedFd>,
    [stdout, stderr]: [OwnedFd; 2],
    filter: Vec<u8>,
) -> SpawnPlan {
    let mut plan = SpawnPlan::default();
    plan.require("create a session", libc::SYS_setsid, []);
    enter_workdir(&mut plan, config);
    match stdin {
        Some(stdin) => plan = plan.redirect(stdin, &[0]),
        None => redirect_stdin_to_null(&mut plan),
    }
    reset_and_exec(&mut plan, config, filter);
    plan.redirect(stdout, &[1]).redirect(stderr, &[2])
}

fn enter_workdir(plan: &mut SpawnPlan, config: &Config) {
    chdir(plan, format!("enter {}", config.directory), &config.directory);
}

fn chdir(plan: &mut SpawnPlan, what: impl Into<String>, directory: &str) {
    let path = plan.add_c_string(directory);
    plan.require(what, libc::SYS_chdir, [path]);
}

fn set_mode(path: &Path, mode: u32) -> io::Result<()> {
    fs::set_permissions(path, fs::Permissions::from_mode(mode))
}

fn hosts(setup: &SandboxSetup<'_>) -> String {
    const IPV6: &str = "::1\tlocalhost ip6-localhost ip6-loopback\n\
        fe00::0\tip6-localnet\nff00::0\tip6-mcastprefix\nff02::1\tip6-allnodes\nff02::2\tip6-allrouters\n";
    let name = setup.hostname();
    let host_entry = setup.address.map(|address| match &setup.config.container.domain_name {
        Some(domain) => format!("{address}\t{name}.{domain} {name}\n"),
        None => format!("{address}\t{name}\n"),
    });
    let ipv6 = if setup.config.container.has_ipv6 { IPV6 } else { "" };
    format!("127.0.0.1\tlocalhost\n{ipv6}{}", host_entry.unwrap_or_default())
}

fn resolv_conf(net: &Net) -> String {
    let servers = net.nameservers().into_iter();
    let servers = servers.map(|server| format!("nameserver {}\n", server.ip()));
    let (domains, ndots) = net.search();
    let search = match &domains[..] {
        [] => "options ndots:0\n".to_owned(), // as with Docker's embedded DNS server
        domains => format!("search {}\noptions ndots:{ndots}\n", domains.join(" ")),
    };
    servers.chain([search]).collect()
}
