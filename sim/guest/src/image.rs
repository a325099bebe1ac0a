//! Configuration of a guest whose root file system is its container image.

use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use squall_host::launch::ImageFiles;
use squall_host::{Diagnostic, Diagnostics, ProcessSpec};

use crate::config::{Config, PATH, no_rdrand};
use crate::entry;
use crate::mounts::VisibleFiles;
use crate::safe_open::GuestRoot;
use crate::settings::{Guest, GuestUser, UserAccounts};

impl Config {
    /// Resolves a container's command and user in its image. `launch.args` is the full command
    /// line.
    pub(crate) fn from_image(
        launch: &ProcessSpec,
        image: &ImageFiles,
    ) -> Result<Self, Diagnostics> {
        let unreadable = |error| {
            let directory = image.root.display();
            Diagnostic::new(format!("cannot read the image in {directory}: {error}")).help(
                "`squall clean --images` deletes unpacked images; the next run unpacks them again",
            )
        };
        let root = GuestRoot::new(&image.root).map_err(unreadable)?;
        let accounts = UserAccounts::from_reader(|path| root.read_text(Path::new(path)).ok());
        let name = image.user.as_deref().unwrap_or("0");
        let Some(user) = accounts.find(name) else {
            let message = format!("user `{name}` not found in the image");
            return Err(Diagnostic::new(message).help("use a numeric uid").into());
        };
        let mut env = launch.env.clone();
        env.entry("PATH".to_owned()).or_insert_with(|| PATH.to_owned());
        env.entry("HOME".to_owned()).or_insert_with(|| accounts.home(user));
        env.extend([no_rdrand()]);
        let directory = launch.working_dir.clone().unwrap_or_else(|| "/".to_owned());
        let Some(name) = launch.args.first() else {
            let help = "give the service a `command:`";
            return Err(Diagnostic::new("the image specifies no command").help(help).into());
        };
        let named = Path::new(&directory).join(name);
        let in_path = env["PATH"].split(':').map(|place| Path::new(place).join(name));
        let mut places: Vec<PathBuf> = in_path.collect();
        if name.contains('/') {
            places = vec![named];
        }
        let is_there = |path: &&PathBuf| is_executable(&root, image, path);
        let Some(program) = places.iter().find(is_there) else {
            let message = format!("program `{name}` not found in the image");
            return Err(Diagnostic::new(message).help("correct the command").into());
        };
        let stop_signal = launch.stop_signal.as_deref().unwrap_or("SIGTERM");
        let mut limits = Guest::default().limits();
        limits.memory_bytes = launch.memory_limit_bytes.unwrap_or(limits.memory_bytes);
        Ok(Self {
            program: program.to_string_lossy().into_owned(),
            args: launch.args.clone(),
            env,
            directories: launch.directories.iter().chain([&directory]).cloned().collect(),
            directory,
            container_workdir: None,
            user,
            groups: if user == GuestUser::ROOT {
                vec![]
            } else {
                accounts.supplementary_groups(user)
            },
            stop_signal: entry::parse_signal(stop_signal),
            notes: Vec::new(),
            cpu_per_request: Guest::default().cpu_per_request.0,
            mounts: VisibleFiles::from_image(image),
            limits,
            tmpfs: launch.tmpfs_mounts.clone(),
            read_only_paths: launch.read_only_mounts.clone(),
            is_read_only: image.is_read_only,
            volumes: launch.directories.clone(),
            sdk_command_id: launch.has_sdk.then_some(0),
        })
    }
}

/// Returns true if `path` is an executable file in the image or in a bind mount.
fn is_executable(root: &GuestRoot, image: &ImageFiles, path: &Path) -> bool {
    let mounted = image.binds.iter().rev().find_map(|(to, from)| {
        let rest = path.strip_prefix(to).ok()?;
        Some(if rest.as_os_str().is_empty() { from.clone() } else { from.join(rest) })
    });
    let about = match mounted {
        Some(file) => std::fs::metadata(file),
        None => root.metadata(path),
    };
    about.is_ok_and(|about| about.is_file() && about.permissions().mode() & 0o111 != 0)
}
