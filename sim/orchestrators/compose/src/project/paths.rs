//! Finds the local paths that a Compose file names, and checks that they are inside the project.
//!
//! This works on the merged YAML instead of the typed model, because Compose also uses keys that
//! the simulation ignores.

use std::ffi::OsString;
use std::path::{Path, PathBuf};

use squall_container::{BaseDirectory, FileSource, expand_home};
use squall_host::{Diagnostic, Diagnostics, Origin};
use squall_yaml::{YamlNode, YamlValue};

use super::layers::items;

/// Environment variables that Compose inherits so that it can find executables and the daemon.
const INHERITED: [&str; 23] = [
    "CONTAINER_HOST",
    "DOCKER_API_VERSION",
    "DOCKER_BUILDKIT",
    "DOCKER_CERT_PATH",
    "DOCKER_CONFIG",
    "DOCKER_CONTEXT",
    "DOCKER_DEFAULT_PLATFORM",
    "DOCKER_HOST",
    "DOCKER_TLS_VERIFY",
    "HOME",
    "HTTPS_PROXY",
    "HTTP_PROXY",
    "NO_PROXY",
    "PATH",
    "SSL_CERT_FILE",
    "TERM",
    "TMPDIR",
    "USER",
    "XDG_CONFIG_HOME",
    "XDG_DATA_HOME",
    "XDG_RUNTIME_DIR",
    "http_proxy",
    "https_proxy",
];

/// Directories and files that containers mount to inspect or configure the local machine.
const SYSTEM_TREES: [&str; 21] = [
    "/boot",
    "/dev",
    "/etc/ca-certificates",
    "/etc/pki/ca-trust",
    "/etc/ssl/certs",
    "/lib/modules",
    "/proc",
    "/run",
    "/sys",
    "/tmp/.X11-unix",
    "/usr/bin/docker",
    "/usr/lib/os-release",
    "/usr/share/ca-certificates",
    "/usr/share/zoneinfo",
    "/var/lib/containerd",
    "/var/lib/containers",
    "/var/lib/dbus",
    "/var/lib/docker",
    "/var/lib/kubelet",
    "/var/log",
    "/var/run",
];

/// Like [`SYSTEM_TREES`], without the paths below them. The empty path is `/`.
const SYSTEM_ENTRIES: [&str; 12] = [
    "",
    "/etc",
    "/etc/group",
    "/etc/hostname",
    "/etc/hosts",
    "/etc/localtime",
    "/etc/machine-id",
    "/etc/os-release",
    "/etc/passwd",
    "/etc/resolv.conf",
    "/etc/timezone",
    "/tmp",
];

/// The system paths that a container may mount on Docker.
const TIME_ZONE: [&str; 2] = ["/etc/localtime", "/etc/timezone"];

/// Returns the part of the process environment that Compose gets. A Compose file can interpolate
/// all of it, so it must not include credentials.
pub fn inherited_environment() -> impl Iterator<Item = (OsString, OsString)> {
    std::env::vars_os().filter(|(name, _)| is_inherited(&name.to_string_lossy()))
}

pub(super) fn is_inherited(name: &str) -> bool {
    INHERITED.contains(&name) || name.starts_with("LC_") || name.starts_with("_CONTAINERS_")
}

/// Checks the paths in the output of `docker compose config` for `file`, which can differ from
/// Squall's reading of the file. `is_checked` selects the services, and `uses_options` the volumes
/// whose `driver_opts` take effect.
pub fn check_merged_paths(
    file: &str,
    merged: &YamlNode,
    source: &FileSource,
    is_checked: impl Fn(&str) -> bool,
    uses_options: impl Fn(&str) -> bool,
) -> Result<(), Diagnostics> {
    let source = source.clone().for_real_platform();
    let outside = find_outside(file, merged, &source, &uses_options).into_iter();
    let outside = outside.filter(|path| is_checked(&path.service));
    let errors = outside.map(|path| Diagnostic::at(Origin::new(file, 0), path.message));
    Diagnostics::check(errors.collect())
}

/// A path that a service may not use.
pub(super) struct OutsidePath {
    pub(super) service: String,
    pub(super) key: &'static str,
    pub(super) line: u32,
    pub(super) message: String,
}

/// Returns the paths that are outside the project. The simulation tolerates system paths, which it
/// does not mount, and missing paths.
pub(super) fn outside_paths(file: &str, root: &YamlNode, source: &FileSource) -> Vec<OutsidePath> {
    // Only Docker uses `driver_opts`, and calls `check_merged_paths` for them.
    find_outside(file, root, source, &|_| false)
}

fn find_outside(
    file: &str,
    root: &YamlNode,
    source: &FileSource,
    uses_options: &dyn Fn(&str) -> bool,
) -> Vec<OutsidePath> {
    let mut outside = Vec::new();
    for (service, keys) in entries(root.get("services")) {
        for (key, line, path) in named_paths(root, keys, uses_options) {
            let is_tolerated = |local: &PathBuf| match source.is_for_real_platform() {
                true => key == "volumes" && TIME_ZONE.contains(&path.as_str()),
                false if key == "devices" || key == "volumes" && is_system_path(&path) => true,
                false => key != "build.cache_to" && !local.exists(),
            };
            let mut locals = local_paths(file, &path).into_iter().filter(|it| !is_tolerated(it));
            if let Some(error) = locals.find_map(|local| source.check(&local).err()) {
                let message = format!("services.{service}.{key}: {path}: {error}");
                outside.push(OutsidePath { service: service.to_owned(), key, line, message });
            }
        }
    }
    outside
}

pub(super) fn is_system_path(path: &str) -> bool {
    let is_plain = !path.split('/').any(|name| name == "." || name == "..");
    let is_listed = SYSTEM_ENTRIES.contains(&path.trim_end_matches('/'))
        || SYSTEM_TREES.iter().any(|tree| Path::new(path).starts_with(tree));
    path.starts_with('/') && is_plain && is_listed
}

/// Returns what `path` can refer to: Compose removes `..` before it follows symlinks, and the
/// kernel afterwards.
fn local_paths(file: &str, path: &str) -> [PathBuf; 2] {
    let directory = Path::new(file).parent().unwrap_or(Path::new(""));
    let joined = expand_home(path).unwrap_or_else(|| directory.join(path));
    let text = joined.to_string_lossy();
    let base = BaseDirectory::from_file(if joined.is_absolute() { "/" } else { "" });
    [base.resolve(text.trim_start_matches('/')).into(), joined]
}

/// Returns the key, line and text of each local path that a service uses. URLs are included,
/// because as relative paths they are inside the project.
fn named_paths(
    root: &YamlNode,
    service: &YamlNode,
    uses_options: &dyn Fn(&str) -> bool,
) -> Vec<(&'static str, u32, String)> {
    let mut paths = Vec::new();
    let mut add = |key, line, path: &str| paths.push((key, line, path.to_owned()));
    for key in ["env_file", "label_file"] {
        texts(service.get(key), "path").for_each(|(line, path)| add(key, line, path));
    }

    for key in ["volumes", "devices"] {
        for item in items(service.get(key)) {
            let short = item.text().and_then(|text| match text.split_once(':') {
                Some((source, _)) => Some(source),
                None => (key == "devices").then_some(text),
            });
            let Some(source) = short.or_else(|| text(item, "source")) else { continue };
            let volume = root.get("volumes").and_then(|volumes| volumes.get(source));
            let is_bind = source.starts_with(['.', '/', '~']) || text(item, "type") == Some("bind");
            if is_bind || volume.is_none() {
                add(key, item.line, source);
            }
            let options =
                volume.filter(|_| uses_options(source)).and_then(|it| it.get("driver_opts"));
            options.into_iter().flat_map(volume_paths).for_each(|path| add(key, item.line, path));
        }
    }

    if let Some(node) = service.get("use_api_socket").filter(|it| it.text() != Some("false")) {
        add("volumes", node.line, super::mounts::DOCKER_SOCKET);
    }

    let build = service.get("build");
    for (key, section, used) in [
        ("configs", "configs", service.get("configs")),
        ("secrets", "secrets", service.get("secrets")),
        ("build.secrets", "secrets", build.and_then(|build| build.get("secrets"))),
    ] {
        for (line, name) in texts(used, "source") {
            let declared = root.get(section).and_then(|all| all.get(name));
            declared.and_then(|it| text(it, "file")).into_iter().for_each(|it| add(key, line, it));
        }
    }

    let Some(build) = build else {
        return paths;
    };
    let context = build.text().or_else(|| text(build, "context")).unwrap_or(".");
    add("build.context", build.line, context);
    let dockerfile = Path::new(context).join(text(build, "dockerfile").unwrap_or("Dockerfile"));
    add("build.dockerfile", build.line, &dockerfile.to_string_lossy());

    for key in ["build.additional_contexts", "build.ssh", "build.cache_from", "build.cache_to"] {
        let node = build.get(key.trim_start_matches("build."));
        let values = entries(node).filter_map(|(_, value)| Some((value.line, value.text()?)));
        for (line, value) in texts(node, "").chain(values) {
            // The forms are `NAME=PATH`, `ID=PATH,PATH` and `type=local,dest=PATH`.
            let options = value.split(',').map(option_value);
            for path in options.chain([option_value(value), value]) {
                add(key, line, path.trim_matches('"').trim_start_matches("oci-layout://"));
            }
        }
    }

    paths.dedup();
    paths
}

/// Returns the local paths in a volume's `driver_opts`, such as a bind mount or overlay layers.
fn volume_paths(options: &YamlNode) -> Vec<&str> {
    let flags = text(options, "o").unwrap_or_default();
    let is_remote = matches!(text(options, "type"), Some("nfs" | "nfs4" | "cifs"));
    let device = text(options, "device").filter(|_| !is_remote || flags.contains("bind"));
    let layers = flags.split(',').filter(|flag| flag.contains("dir")).map(option_value);
    device.into_iter().chain(layers.flat_map(|layers| layers.split(':'))).collect()
}

fn option_value(option: &str) -> &str {
    option.split_once('=').map_or(option, |(_, value)| value)
}

fn text<'a>(node: &'a YamlNode, key: &str) -> Option<&'a str> {
    node.get(key)?.text()
}

/// Returns the line and text of each list item. For a mapping, the text is the value of `key`.
fn texts<'a>(node: Option<&'a YamlNode>, key: &'a str) -> impl Iterator<Item = (u32, &'a str)> {
    items(node).iter().filter_map(move |item| Some((item.line, item.text().or(text(item, key))?)))
}

fn entries(node: Option<&YamlNode>) -> impl Iterator<Item = (&str, &YamlNode)> {
    let entries = match node.map(|node| &node.value) {
        Some(YamlValue::Map(entries)) => entries.as_slice(),
        _ => &[],
    };
    entries.iter().map(|(key, value)| (key.text.as_str(), value))
}
