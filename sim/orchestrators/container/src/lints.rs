//! Predicts common startup failures of an image that is absent, which its substitute would hide.
//!
//! A prediction can be wrong, so it never rejects a file or changes what runs in the container. It
//! is a warning, or makes the run inconclusive if the failure would decide the verdict.

use std::path::Path;

use squall_host::Diagnostic;

use crate::images::{self, entry, file_name, plain};
use crate::resolve::{ContainerImplementation, ContainerSpec, ResolvedContainer};
use crate::scripts;

/// The directory in which the official nginx image creates its temporary directories at startup.
const NGINX_CACHE: &str = "/var/cache/nginx";

const NGINX_HELP: &str =
    "mount directories at /var/cache/nginx and /run, or use nginxinc/nginx-unprivileged";

/// A predicted failure.
pub(crate) struct LintFinding {
    pub(crate) diagnostic: Diagnostic,
    is_decisive: bool,
}

/// The message and the help line for a predicted failure.
type Prediction = Option<(String, &'static str)>;

/// Checks the container's own command or that of a probe.
type Lint = fn(&ContainerSpec<'_>, &[String]) -> Prediction;

/// Each lint, and whether it is reliable enough to make a run inconclusive.
const LINTS: [(Lint, bool); 7] = [
    (missing_tool, true),
    (unusable_script, true),
    (ipv6_localhost, false),
    (forbidden_root, true),
    (unwritable_nginx_cache, true),
    (read_only_nginx, true),
    (postgres_as_root, true),
];

/// Adds the findings for a container to its warnings, unless it runs its image or the scenario
/// replaces its command.
pub(crate) fn report(spec: &ContainerSpec<'_>, resolved: &mut ResolvedContainer) {
    use ContainerImplementation::{Image, Service, Skipped, Stub};
    match resolved.implementation {
        Image(_) | Service(_) | Skipped => return,
        Stub if resolved.is_selected => return,
        _ if resolved.settings.is_some() => return,
        _ => {}
    }
    let is_accepted = resolved.is_selected && resolved.implementation.is_emulator();
    for LintFinding { mut diagnostic, is_decisive } in check(spec) {
        diagnostic.add_help("this is a prediction: provide the image to run it instead");
        if is_decisive && !is_accepted {
            resolved.unsupported.push(diagnostic);
        } else {
            resolved.warnings.push(diagnostic);
        }
    }
}

/// Runs all lints on a container.
pub(crate) fn check(spec: &ContainerSpec<'_>) -> Vec<LintFinding> {
    let mut findings = Vec::new();
    // An unknown entrypoint may interpret its arguments in any way.
    let is_executed = !spec.uses_image_entrypoint || images::executes_arguments(&spec.base);
    let startup = if is_executed { &spec.command[..] } else { &[] };
    for (lint, is_reliable) in LINTS {
        let probes = spec.probes.iter().map(|it| (&it.command[..], &it.origin, it.has_effect));
        let mut commands = [(startup, &spec.command_origin, true)].into_iter().chain(probes);
        findings.extend(commands.find_map(|(command, origin, has_effect)| {
            let (message, help) = lint(spec, command)?;
            let diagnostic = Diagnostic::at(origin.clone(), format!("{}: {message}", spec.name));
            let is_decisive = is_reliable && has_effect;
            Some(LintFinding { diagnostic: diagnostic.help(help), is_decisive })
        }));
    }
    findings
}

fn missing_tool(spec: &ContainerSpec<'_>, command: &[String]) -> Prediction {
    let (image, name) = (&spec.base, plain(&spec.base));
    let is_busybox = name == "busybox" || image.contains("alpine");
    let missing: &[&str] = match name {
        "nginx" if is_busybox => &["bash"],
        "nginx" => &["wget"],
        "alpine" | "busybox" | "haproxy" | "node" | "python" | "redis" if is_busybox => {
            &["bash", "curl"]
        }
        "debian" | "haproxy" | "postgres" | "redis" | "ubuntu" if !is_busybox => &["curl", "wget"],
        "node" | "python" if image.contains("slim") => &["curl", "wget"],
        _ => return None,
    };
    let line = spec.expand(command);
    let text = line.join(" ").replace("|| exit 1", "") + &spec.line().join(" ");
    let may_handle_it =
        ["||", "install ", "apk ", "command -v", "which "].iter().any(|it| text.contains(it));
    let is_provided = |tool: &str| {
        spec.run_instructions.contains(tool)
            || spec.provided_paths().any(|path| [tool, "bin"].contains(&file_name(path)))
    };
    let mut tools = scripts::external_commands(&line).into_iter();
    let tool = tools.find(|tool| missing.contains(tool) && !is_provided(tool) && !may_handle_it)?;
    Some((format!("{image} probably has no `{tool}`"), "install it in a Dockerfile"))
}

fn unusable_script(spec: &ContainerSpec<'_>, command: &[String]) -> Prediction {
    let argv = images::strip_wrappers(command);
    let is_direct = !images::is_script(&argv);
    let path = argv.get(usize::from(!is_direct)).filter(|path| !is_direct || path.contains('/'))?;
    let script = (spec.file)(path)?;
    if is_direct && !script.is_executable {
        return Some((format!("{path} is not executable"), "set its mode, or run it with `sh`"));
    }
    let has_crlf =
        script.text.lines().next().is_some_and(|it| script.text[it.len()..].starts_with('\r'));
    has_crlf.then(|| (format!("{path} has CRLF line endings"), "convert them to LF"))
}

fn ipv6_localhost(spec: &ContainerSpec<'_>, command: &[String]) -> Prediction {
    let line = command.join(" ");
    let is_affected = plain(&spec.base) == "nginx" && spec.base.contains("alpine");
    let files =
        (is_affected && line.contains("wget") && line.contains("//localhost")).then(&spec.files)?;
    let lines = files.values().flat_map(|file| file.content.lines());
    let listens =
        lines.filter_map(|line| line.split('#').next()).filter(|it| it.contains("listen "));
    let listens: Vec<&str> = listens.collect();
    let message = "Alpine's `wget` may resolve localhost to ::1, but nginx listens only on IPv4";
    let is_ipv4_only = !listens.is_empty() && !listens.iter().any(|line| line.contains("[::"));
    is_ipv4_only.then(|| (message.to_owned(), "use 127.0.0.1"))
}

fn forbidden_root(spec: &ContainerSpec<'_>, _: &[String]) -> Prediction {
    let is_known = spec.user.is_some() || images::executes_arguments(&spec.base);
    let message = "`runAsNonRoot` requires a numeric non-root user".to_owned();
    (spec.requires_non_root && is_known && is_root(spec)).then_some((message, "set `runAsUser`"))
}

fn unwritable_nginx_cache(spec: &ContainerSpec<'_>, _: &[String]) -> Prediction {
    let is_adapted = spec.run_instructions.contains(NGINX_CACHE)
        || spec
            .provided_paths()
            .any(|it| NGINX_CACHE.starts_with(it) || "/etc/nginx/nginx.conf".starts_with(it));
    let is_restricted = !is_root(spec) && !spec.has_read_only_root;
    (starts(spec, "nginx").is_some() && is_restricted && !is_adapted)
        .then(|| (format!("nginx cannot write to {NGINX_CACHE}"), NGINX_HELP))
}

/// With a read-only root, nginx starts only if its temporary directories and its pid file are in
/// mounts.
fn read_only_nginx(spec: &ContainerSpec<'_>, _: &[String]) -> Prediction {
    starts(spec, "nginx")?;
    if !spec.has_read_only_root || spec.run_instructions.contains("nginx.conf") {
        return None;
    }
    let (files, command) = ((spec.files)(), spec.line());
    let lines = files.values().flat_map(|file| file.content.lines());
    let lines = lines.chain(command.iter().map(String::as_str));
    let lines = lines.filter_map(|line| line.split('#').next());
    let statements: Vec<&str> = lines.flat_map(|line| line.split([';', '{', '}'])).collect();
    // /var/run is a symlink to /run.
    let resolve = |path: &str| Path::new(&path.replacen("/var/run", "/run", 1)).to_owned();
    let is_writable = |path: &str| {
        let mut mounts = spec.mount_points.iter().map(String::as_str).chain(["/dev"]);
        mounts.any(|mount| resolve(path).starts_with(resolve(mount)))
    };
    let paths = [("client_body_temp_path", NGINX_CACHE), ("pid", "/run/nginx.pid")];
    paths.into_iter().find_map(|(directive, default)| {
        let configured = statements.iter().find_map(|statement| {
            let mut words = statement.split_whitespace().map(|word| word.trim_matches(['"', '\'']));
            words.find(|word| *word == directive).and(words.next()).filter(|it| it.starts_with('/'))
        });
        let path = configured.unwrap_or(default);
        (!is_writable(path)).then(|| {
            (format!("nginx cannot write to {path}: the root file system is read-only"), NGINX_HELP)
        })
    })
}

fn postgres_as_root(spec: &ContainerSpec<'_>, _: &[String]) -> Prediction {
    let message =
        "this command bypasses the image's entrypoint, and PostgreSQL does not run as root";
    (starts(spec, "postgres") == Some(false) && is_root(spec))
        .then(|| (message.to_owned(), "put `docker-entrypoint.sh` before `postgres`"))
}

/// Returns `None` unless the container starts the program of the official image `name`, and
/// otherwise whether the image's entrypoint prepares it.
fn starts(spec: &ContainerSpec<'_>, name: &str) -> Option<bool> {
    entry::initializes(name, spec.uses_image_entrypoint, &spec.line())
        .filter(|_| plain(&spec.base) == name)
}

fn is_root(spec: &ContainerSpec<'_>) -> bool {
    matches!(
        spec.user.as_deref().and_then(|user| user.split(':').next()),
        None | Some("0" | "root")
    )
}
