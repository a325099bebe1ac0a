//! Creates a container's own files and mount points in the upper layer.
//!
//! Files are written at the container's first start, so a restart keeps changes to them. A
//! recreated container gets them again, except in the volumes and bind mounts that it inherits.

use std::collections::BTreeSet;
use std::fs::{self, File, Metadata};
use std::io::{self, Read};
use std::os::unix::fs::{MetadataExt, chown, symlink};
use std::path::{Path, PathBuf};

use rustix::process::{getegid, geteuid};
use squall_view::{Entry, EntryKind, Tree};

use super::{SandboxSetup, SharedView, project, set_mode};
use crate::config::Config;
use crate::container::is_script;
use crate::filesystem::{Volume, VolumeState, remove_all, volumes};
use crate::safe_open::{GuestRoot, set_opaque};
use crate::settings::GuestUser;
use crate::snapshot::{copy_directory, copy_file, copy_ownership};
use crate::userns::is_real_root;

/// A file that exists once the container has started. The /proc mount hides it from the guest.
const STARTED_MARKER: &str = "/proc/started";

pub(super) fn populate(layer: &GuestRoot, setup: &SandboxSetup<'_>) -> io::Result<()> {
    let config = setup.config;
    let mounts = &setup.config.mounts;
    let is_missing =
        |path: &Path| !layer.open(path).and_then(|it| it.metadata()).is_ok_and(|it| it.is_file());
    let is_first_start = is_missing(Path::new(STARTED_MARKER));

    for directory in config.volumes.iter().chain([&config.directory]) {
        layer.ensure_dir(directory)?;
    }
    for target in config.writable_volumes.iter().filter(|_| is_first_start) {
        let volume = layer.ensure_dir(target)?;
        // A volume that is inherited from an earlier container keeps its mode.
        let state =
            setup.files.volume_states.lock().insert(volume.clone(), VolumeState::Initialized);
        if state.is_none() && is_empty(&volume)? {
            set_mode(&volume, 0o777)?;
        }
    }
    for directory in &config.covered {
        if !mounts.directories.keys().any(|target| target.starts_with(directory)) {
            // If the kernel cannot mark the directory opaque, the lower layer stays visible.
            let _ = set_opaque(&layer.ensure_dir(directory)?);
        }
    }

    for (path, content) in config.files.iter() {
        let is_mount_point = || config.read_only_paths.iter().any(|it| Path::new(it) == path);
        if (is_first_start || is_mount_point()) && is_missing(path) {
            let has_mode = config.executable_mounts.iter().any(|mount| path.starts_with(mount));
            layer.write(
                path,
                content,
                if has_mode || is_script(content) { 0o755 } else { 0o644 },
            )?;
        }
    }

    for (path, source) in mounts.files.iter().filter(|(path, _)| is_missing(path)) {
        let is_bind = mounts.binds.contains(path);
        let (mut source, metadata) = match open_mounted_file(config, path, source) {
            Ok(opened) if is_bind || !layer.exists(path) => opened,
            Err(error) if is_bind => return Err(error),
            _ => continue, // a hidden or unreadable system file
        };
        let mut copy = layer.write(path, b"", metadata.mode() & 0o7777)?;
        io::copy(&mut source, &mut copy)?;
        if is_bind && is_real_root() {
            copy_ownership(&copy, &metadata)?;
        }
    }
    config.docker_sockets.iter().try_for_each(|path| layer.socket(path))?;

    // After a warm start, the files of an earlier run have the marker.
    choose_shared_views(setup)?;
    if is_first_start {
        update_versioned_paths(setup)?;
        if config.container.has_dockerenv {
            layer.write(Path::new("/.dockerenv"), b"", 0o755)?;
        }
        grant_write_access(layer, config)?;
        layer.write(Path::new(STARTED_MARKER), b"", 0o600)?;
    }
    initialize_shared_volumes(setup, is_first_start)
}

/// Decides whether each shared bind mount is an overlay, unless another container has.
fn choose_shared_views(setup: &SandboxSetup<'_>) -> io::Result<()> {
    for Volume { mount_point, files, .. } in volumes(setup.host) {
        if files.view.get().is_none() {
            let view = match bound_tree(setup.config, &mount_point) {
                Some(tree) => SharedView::new(tree, &files)?,
                None => None,
            };
            files.view.get_or_init(|| view);
        }
    }
    Ok(())
}

fn bound_tree<'a>(config: &'a Config, target: &Path) -> Option<&'a Tree> {
    let tree = config.trees.get(target)?;
    config.mounts.binds.contains(target).then_some(tree)
}

/// Populates the shared volumes that have been empty so far. Docker does this when it creates a
/// container, so a restart changes nothing.
fn initialize_shared_volumes(setup: &SandboxSetup<'_>, is_first_start: bool) -> io::Result<()> {
    for volume in volumes(setup.host) {
        let source = volume.source()?;
        let mut states = volume.files.volume_states.lock();
        let initial = match states.get(&source) {
            None => default_ownership(),
            Some(VolumeState::Empty(initial)) if is_first_start => *initial,
            Some(_) => continue,
        };

        let state = populate_volume(setup.config, &volume, initial)?;
        states.insert(source, state);
    }
    Ok(())
}

/// Gives the shared bind mounts the files of this container's version. Other files remain, as after `git switch`.
fn update_versioned_paths(setup: &SandboxSetup<'_>) -> io::Result<()> {
    for volume in volumes(setup.host) {
        let Some(source) = setup.config.mounts.directories.get(&volume.mount_point) else {
            continue;
        };
        let layer = volume.source()?;
        let state = volume.files.volume_states.lock().get(&layer).copied();
        if state != Some(VolumeState::Initialized) && is_empty(&layer)? {
            continue;
        }
        let root = volume.root()?;

        let paths = setup
            .config
            .versioned_paths
            .iter()
            .filter(|(target, _)| volume.mount_point == Path::new(target));
        for (_, path) in paths {
            let Some((parent, name)) = path.parent().zip(path.file_name()) else { continue };
            // A guest may have replaced a directory with a symlink.
            let copy = GuestRoot::new(&root)?.ensure_dir(Path::new("/").join(parent))?.join(name);
            match copy.symlink_metadata() {
                Ok(metadata) if metadata.is_dir() => remove_all(&copy)?,
                Ok(_) => fs::remove_file(&copy)?,
                Err(_) => {}
            }

            let own = source.join(path);
            match own.symlink_metadata() {
                Ok(metadata) if metadata.is_dir() => {
                    fs::create_dir(&copy)?;
                    copy_directory(&own, &copy)?;
                }
                Ok(metadata) if metadata.is_file() => drop(copy_file(&own, &copy)?),
                Ok(metadata) if metadata.is_symlink() => symlink(fs::read_link(&own)?, &copy)?,
                _ => {}
            }
        }
    }
    Ok(())
}

/// Returns the contents and metadata of the local file `source`, which is mounted at `target`.
fn open_mounted_file<'a>(
    config: &'a Config,
    target: &Path,
    source: &Path,
) -> io::Result<(Box<dyn Read + 'a>, Metadata)> {
    let frozen = config.trees.get(target).and_then(|tree| tree.entries.values().next());
    if let Some(Entry { kind: EntryKind::File(contents), metadata }) = frozen {
        return Ok((Box::new(&contents[..]), metadata.clone()));
    }
    Ok((Box::new(File::open(source)?), fs::metadata(source)?))
}

/// Removes everything from the upper layer except the `kept` paths, for a recreated container.
/// `directory` is the local path of the guest's `path`. This includes directories, symlinks and
/// whiteouts, so deleted image files reappear.
pub(crate) fn reset_layer(
    directory: &Path,
    path: &Path,
    kept: &BTreeSet<PathBuf>,
) -> io::Result<()> {
    if kept.contains(path) {
        return Ok(());
    }
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        let path = path.join(entry.file_name());
        match (entry.file_type()?.is_dir(), kept.iter().any(|kept| kept.starts_with(&path))) {
            (true, true) => reset_layer(&entry.path(), &path, kept)?,
            (true, false) => remove_all(&entry.path())?,
            (false, true) => {}
            (false, false) => fs::remove_file(entry.path())?,
        }
    }
    Ok(())
}

/// Returns true if the container mounts its own file at `path`.
pub(super) fn is_mounted_file(config: &Config, path: &Path) -> bool {
    config.mounts.is_bound_file(path) || config.files.iter().any(|(file, _)| file == path)
}

/// Populates an empty shared volume from its bind mount or, as Docker does, from the image's files
/// at its mount point. Keeps the owner and mode if a guest has changed them from `initial`.
fn populate_volume(config: &Config, shared: &Volume, initial: [u32; 3]) -> io::Result<VolumeState> {
    let target = shared.mount_point.as_path();
    let volume = &shared.source()?;
    let has_view = shared.files.view().is_some();
    if !is_empty(volume)? {
        return Ok(VolumeState::Initialized);
    }
    let before = fs::metadata(volume)?;
    let is_changed = ownership(&before) != initial;
    if config.writable_volumes.iter().any(|path| path == target) {
        if !is_changed {
            set_mode(volume, 0o777)?;
        }
        return Ok(VolumeState::Initialized);
    }

    let mounts = &config.mounts;
    let is_bind = mounts.binds.contains(target);
    let source = match &mounts.image {
        _ if is_bind => mounts.directories.get(target).cloned(),
        Some(image) => GuestRoot::new(image)?.real_path(target).ok(),
        None => None,
    };
    if let Some(tree) = bound_tree(config, target) {
        let write = if has_view { project::write_upper_layer } else { project::write_volume };
        write(tree, volume)?;
    } else if let Some(source) = source {
        // A pod's volume and a bind mount without a source hide the image's files.
        if is_bind || !config.covered.iter().any(|path| path == target) {
            copy_directory(&source, volume)?;
        } else if initial == default_ownership() {
            copy_ownership(&File::open(volume)?, &fs::metadata(source)?)?;
        }
    }
    if is_bind && volume.join(".git").is_dir() {
        remove_all(&volume.join(".git"))?; // its `config` can contain credentials
    }

    if is_changed {
        copy_ownership(&File::open(volume)?, &before)?;
    }
    let is_owner_unknown = if is_bind { !is_real_root() } else { mounts.image.is_none() };
    if is_owner_unknown {
        give_to_user(volume, config.user)?;
    }

    let initial = if is_changed { initial } else { ownership(&fs::metadata(volume)?) };
    Ok(if is_empty(volume)? && !has_view {
        VolumeState::Empty(initial)
    } else {
        VolumeState::Initialized
    })
}

fn is_empty(directory: &Path) -> io::Result<bool> {
    Ok(fs::read_dir(directory)?.next().is_none())
}

fn ownership(metadata: &Metadata) -> [u32; 3] {
    [metadata.uid(), metadata.gid(), metadata.mode() & 0o7777]
}

/// Returns the uid, gid and mode with which the directory of a volume is created.
fn default_ownership() -> [u32; 3] {
    [geteuid().as_raw(), getegid().as_raw(), 0o755]
}

/// Makes the container's user the owner of the paths whose real owner is unknown.
fn grant_write_access(layer: &GuestRoot, config: &Config) -> io::Result<()> {
    if config.user == GuestUser::ROOT {
        return Ok(());
    }
    let mounts = &config.mounts;
    let mut paths: Vec<PathBuf> = Vec::new();
    // The replaced image would have prepared these directories for its user.
    if mounts.image.is_none() {
        let is_state = |path: &&PathBuf| path.starts_with("/run") || path.starts_with("/var");
        paths.extend(mounts.empty.iter().filter(is_state).cloned());
        paths.extend(config.volumes.iter().chain([&config.directory]).map(PathBuf::from));
        paths.retain(|path| path.parent().is_some() && !mounts.binds.contains(path));
    }
    // In a user namespace, the local user's files appear to belong to root.
    if !is_real_root() {
        paths.extend(mounts.binds.iter().cloned());
    }
    paths.iter().try_for_each(|path| {
        let path =
            if mounts.is_bound_file(path) { layer.real_path(path) } else { layer.ensure_dir(path) };
        give_to_user(&path?, config.user)
    })
}

fn give_to_user(path: &Path, user: GuestUser) -> io::Result<()> {
    if user == GuestUser::ROOT || !geteuid().is_root() {
        return Ok(()); // without root, file ownership is emulated
    }
    chown(path, Some(user.uid), Some(user.gid))
}
