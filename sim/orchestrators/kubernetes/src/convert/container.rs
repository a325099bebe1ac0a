//! Converts one container of a pod template.

use std::sync::Arc;

use squall_container::images::permissions::ContainerPermissions;
use squall_container::images::{self, KnownImage, SKIPPED, WantedImage, alpine};
use squall_container::resolve::{self, ContainerManifest, ResolveError, ResolvedContainer};
use squall_container::scripts::{self, ScriptFile};
use squall_host::launch::ServiceTopology;
use squall_yaml::{YamlNode, YamlValue};

use super::template::PodContext;
use super::volumes::{PodVolumes, VolumeFiles};
use super::{env, local_image, probes, values};
use crate::api;
use crate::field_path::FieldPath;
use crate::plan::{EnvValue, FileValue, PodContainer, ProbeCheck};
use crate::quantity::ResourceQuantity;
use crate::{expand, names};

/// The shell expression with which a script reads its pod's namespace (kubernetes.io, "Init
/// Containers").
const OWN_NAMESPACE: &str = "$(cat /var/run/secrets/kubernetes.io/serviceaccount/namespace)";

/// Builds a container's plan. Returns `None` if it reported an error.
pub(super) fn container(
    container: &api::Container,
    image: Option<&str>,
    place: &FieldPath<'_>,
    disks: &PodVolumes<'_>,
    seen: &PodContext<'_>,
) -> Option<PodContainer> {
    names::label(&container.name, &place.key("name"));
    let image = image.unwrap_or(&container.image);
    if image.is_empty() {
        place.report_error("an image is required");
        return None;
    }
    let ports = ports(container, place);
    let (mounted, mounts) = disks.mounts(container, place, seen);
    let written = container.command.iter().chain(&container.args);
    let written: Vec<String> =
        written.map(|word| word.replace(OWN_NAMESPACE, seen.namespace)).collect();
    let file = |path: &str| disks.file(container, &mounted, path);
    if let Some((message, help)) = scripts::refused(image, "", &written, &file) {
        place.key("command").report_error_with(message, help);
        return None;
    }
    let script = scripts::inline_scripts(&written, |path| Some(file(path)?.text));
    let line = script.as_ref().unwrap_or(&written);
    let stopped = images::missing_tool(image, "", line)
        .or_else(|| images::endless_nslookup(image, line))
        .or_else(|| scripts::check_read_only_writes(line, &disks.read_only(container)));
    if let Some((message, help)) = stopped {
        place.key("command").report_error_with(message, help);
        return None;
    }
    let is_first = container.command.is_empty();
    let rights = rights(container, place, seen);
    if let Some((message, help)) = images::entry::startup_error(image, is_first, line, rights.user)
    {
        place.key("command").report_error_with(message, help);
        return None;
    }
    if let Some((message, help)) = rights.startup_error(image, is_first, line) {
        place.key("securityContext").report_error_with(message, help);
        return None;
    }
    let role =
        resolve_implementation(container, image, &written, script.as_deref(), &file, place, seen);
    let covered = covered(container, &mounted);
    let misses = |check: &[String]| {
        let program = role.as_ref().map_or("", |role| &role.program);
        let texts = mounted.iter().filter_map(|(path, file)| match file {
            FileValue::Text(file) => Some((&**path, &*file.content)),
            FileValue::Field(_) => None,
        });
        let is_hidden = mounted.keys().any(|path| alpine::is_default(path))
            || covered.iter().any(|directory| "/etc/nginx/conf.d".starts_with(&**directory));
        alpine::check_cannot_connect(image, program, check, !is_hidden, texts)
    };
    let own = probes::ProbeContext {
        ports: &ports,
        misses: &misses,
        file: &file,
        image,
        role: role.as_ref(),
        seen,
    };
    // Probes of a skipped container would always fail.
    let is_run = role.as_ref().is_none_or(|role| role.program != SKIPPED);
    let probe = |name, probe: &Option<api::Probe>, once| {
        let probe = probe.as_ref().filter(|_| is_run);
        let mut probe = probes::probe(probe?, once, &place.key(name), &own)?;
        if let ProbeCheck::Exec(command) = &mut probe.check {
            expand_static(command, container);
        }
        Some(probe)
    };
    let startup = probe("startupProbe", &container.startupProbe, true);
    let readiness = probe("readinessProbe", &container.readinessProbe, false);
    let liveness = probe("livenessProbe", &container.livenessProbe, true);
    let lifecycle = place.key("lifecycle");
    let hook = |name, handler: &Option<api::LifecycleHandler>| {
        probes::hook(handler.as_ref()?, &lifecycle.key(name), &own)
    };
    let pre_stop = hook("preStop", &container.lifecycle.preStop);
    let post_start = hook("postStart", &container.lifecycle.postStart);
    let env = env::env(container, place, seen);
    for name in images::bitnami::ignored_variables(image, env.iter().map(|(name, _)| name)) {
        place.key("env").note_ignored(name);
    }
    check_requests(container, place);
    check_memory(container, place);
    let limit = |name| values::quantity(&container.resources.limits, name);
    let cpu_limit = limit("cpu").map(ResourceQuantity::cores);
    let memory_limit_bytes = limit("memory").map(ResourceQuantity::whole);
    let role = role?;
    if memory_limit_bytes.is_some() && role.program != images::REAL {
        let place = place.at("resources.limits.memory");
        place.note_ignored("memory limits apply only to real programs");
    }
    let deployed = match &role.deployed {
        Some(local) => Some(local_image::container(container, local, place, seen)?),
        None => None,
    };
    let (program, mut args) = (role.program, role.args);
    let mut env = env;
    if let Some((_, own_args, own_env)) = &deployed {
        args.clone_from(own_args);
        env.splice(0..0, own_env.clone());
    }
    // `$(VAR)` is expanded only in the manifest, not in the text of a script.
    if script.as_ref().is_some_and(|script| args.get(1..) == script.get(1..)) {
        args = expand::escape_script(args);
    }
    let Some(mut load) = (seen.around.surroundings.load)(&program) else {
        let message = format!("unknown program `{program}`");
        place.report_error_with(message, images::NO_PROGRAM);
        return None;
    };
    if images::shell::swallows_stop_signal(image, &written) && program != images::SHELL_PROGRAM {
        let (signal_warning, help) = images::shell::SIGNAL_NOT_FORWARDED;
        let message = format!("{signal_warning} at the end of the grace period");
        place.key("command").warn_with(message, help);
        load = load.ignoring_shutdown();
    }
    if let Some(lacks) = &role.missing_image_hint {
        load = load.assuming(lacks);
    }
    let fills_templates =
        deployed.is_none() && images::entry::renders_templates(&program, is_first, line);
    if deployed.is_none() {
        let data = env.iter().find(|(name, _)| name == "PGDATA").map(|(_, value)| value);
        let own = match data {
            Some(EnvValue::Literal(path)) => Some(path.as_str()),
            _ => None,
        };
        for (place, mount) in place.each("volumeMounts", &container.volumeMounts) {
            let place = place.key("mountPath");
            let refused =
                images::postgres::legacy_mount_error(image, data.is_some(), &mount.mountPath);
            if let Some((message, help)) = refused {
                place.report_error_with(message, help);
                return None;
            }
            let is_disk = mount.subPath.is_empty() && seen.is_claimed(&mount.name);
            let doubt =
                images::postgres::nonempty_data_dir_warning(image, own, &mount.mountPath, is_disk);
            if let Some((message, help)) = doubt {
                place.warn_with(message, help);
            }
        }
    }
    let mut files = match &deployed {
        Some(_) => VolumeFiles::new(),
        None => image_files(container, role.image, &program, place, &covered)?,
    };
    files.extend(mounted);
    Some(PodContainer {
        name: container.name.clone(),
        origin: place.origin(),
        image: image.to_owned(),
        program,
        args,
        command: line.join(" "),
        fills_templates,
        env,
        files,
        covered,
        mounts,
        ports,
        cpu_limit,
        memory_limit_bytes,
        startup,
        readiness,
        liveness,
        pre_stop,
        post_start,
        sidecar: container.restartPolicy.is_some(),
        load,
        settings: role.settings,
        deployed: deployed.map(|(deployed, ..)| deployed),
        // The rest is filled in once all workloads are converted.
        topology: Arc::new(ServiceTopology {
            base: image.to_owned(),
            commands: vec![line.join(" ")],
            ..ServiceTopology::default()
        }),
    })
}

/// Returns the container's permissions from its security context.
fn rights<'a>(
    container: &'a api::Container,
    place: &FieldPath<'a>,
    seen: &PodContext<'a>,
) -> ContainerPermissions<'a> {
    let security = |name| seen.security(place, name);
    let is_set = |name| security(name).and_then(YamlNode::text) == Some("true");
    let capabilities = |name| match security("capabilities").and_then(|node| node.get(name)) {
        Some(YamlNode { value: YamlValue::List(names), .. }) => {
            names.iter().filter_map(YamlNode::text).collect()
        }
        _ => Vec::new(),
    };
    ContainerPermissions {
        user: security("runAsUser").and_then(YamlNode::text),
        is_root_forbidden: is_set("runAsNonRoot"),
        is_read_only: is_set("readOnlyRootFilesystem"),
        dropped: capabilities("drop"),
        added: capabilities("add"),
        mounted: container.volumeMounts.iter().map(|mount| &*mount.mountPath).collect(),
        installed: "",
    }
}

/// Chooses the container's implementation. Returns `None` if it reported an error.
fn resolve_implementation(
    container: &api::Container,
    image: &str,
    written: &[String],
    script: Option<&[String]>,
    file: &dyn Fn(&str) -> Option<ScriptFile>,
    place: &FieldPath<'_>,
    seen: &PodContext<'_>,
) -> Option<ResolvedContainer> {
    let surroundings = seen.around.surroundings;
    let by_workload = || {
        let first = seen.spec.containers.first();
        let workload = surroundings.programs.get(seen.workload);
        workload.filter(|_| first.is_some_and(|first| first.name == container.name))
    };
    let mounted = container.volumeMounts.iter().map(|it| it.mountPath.as_str());
    let part = ContainerManifest {
        name: &container.name,
        chosen: surroundings.programs.get(&container.name).or_else(by_workload),
        image: Some(image),
        deployed: &WantedImage { reference: image.to_owned(), build: None },
        has_unseen_files: false,
        base: image,
        mounted: &mounted.collect::<Vec<_>>(),
        written,
        script,
        text: &|path| Some(file(path)?.text),
        uses_image_entrypoint: container.command.is_empty(),
        is_job: runs_to_completion(container, seen),
        is_interactive: ["stdin", "tty"]
            .iter()
            .any(|key| place.key(key).node().and_then(YamlNode::text) == Some("true")),
    };
    // `command` overrides the entrypoint and `args` overrides the image's command (kubernetes.io,
    // "Define a Command and Arguments for a Container").
    let command = place.key(if part.uses_image_entrypoint { "args" } else { "command" });
    match resolve::resolve_container(&part, surroundings) {
        Ok(role) => {
            for what in &role.notes {
                command.note_ignored(what);
            }
            Some(role)
        }
        Err(ResolveError::Image(message, help)) => {
            place.key("image").report_error_with(message, help);
            None
        }
        Err(ResolveError::Command(message, help)) => {
            command.report_error_with(message, help);
            None
        }
    }
}

/// Returns true if the container is expected to exit: it is an init container, or its pod's restart
/// policy is not `Always`.
fn runs_to_completion(container: &api::Container, seen: &PodContext<'_>) -> bool {
    let mut inits = seen.spec.initContainers.iter();
    let is_init = inits.any(|init| init.name == container.name);
    let is_over = ["OnFailure", "Never"].contains(&seen.spec.restartPolicy.as_str());
    container.restartPolicy.is_none() && (is_init || is_over)
}

/// Rejects memory quantities in millibytes, which the API server accepts but no runtime supports.
fn check_memory(container: &api::Container, place: &FieldPath<'_>) {
    for (key, amounts) in
        [("limits", &container.resources.limits), ("requests", &container.resources.requests)]
    {
        if let Some(amount) = amounts.get("memory").map(ToString::to_string)
            && let Some(number) = amount.strip_suffix('m')
        {
            let message =
                format!("memory quantity {amount} is in millibytes (suffix `m`), not megabytes");
            let help = format!("write {number}Mi for megabytes");
            place.at(&format!("resources.{key}.memory")).report_error_with(message, help);
        }
    }
}

/// Rejects resource requests that exceed their limits.
fn check_requests(container: &api::Container, place: &FieldPath<'_>) {
    let requests = place.at("resources.requests");
    let api::ResourceRequirements { requests: wanted, limits } = &container.resources;
    for name in wanted.keys() {
        let limit = values::quantity(limits, name);
        if limit.is_some_and(|limit| values::quantity(wanted, name) > Some(limit)) {
            requests.key(name).report_error("exceeds its limit");
        }
    }
}

/// Returns the mount points at which a whole volume is mounted, rather than a single file.
fn covered(container: &api::Container, mounted: &VolumeFiles) -> Vec<String> {
    let paths = container.volumeMounts.iter().map(|mount| mount.mountPath.trim_end_matches('/'));
    paths.filter(|path| !mounted.contains_key(*path)).map(str::to_owned).collect()
}

/// Returns the image's files that no volume hides, or `None` if it reported an error.
fn image_files(
    container: &api::Container,
    image: Option<&'static KnownImage>,
    program: &str,
    place: &FieldPath<'_>,
    covered: &[String],
) -> Option<VolumeFiles> {
    let mounts = container.volumeMounts.iter();
    let origin = images::file_provider(image, program, mounts.map(|mount| &*mount.mountPath));
    let mut files: VolumeFiles = origin
        .into_iter()
        .flat_map(KnownImage::files)
        .map(|(path, file)| (path, FileValue::Text(file)))
        .collect();
    for (place, mount) in place.each("volumeMounts", &container.volumeMounts) {
        let (path, place) = (mount.mountPath.trim_end_matches('/'), place.key("mountPath"));
        let (below, name) = (format!("{path}/"), path.rsplit('/').next().unwrap_or_default());
        let is_directory = covered.iter().any(|directory| directory == path);
        if is_directory && files.contains_key(path) {
            let message = format!(
                "cannot mount a directory on the image's file {path}, so the container does not start"
            );
            place.report_error_with(message, format!("add `subPath: {name}`"));
            return None;
        }
        if !is_directory && files.keys().any(|file| file.starts_with(&below)) {
            let message = format!(
                "cannot mount a `subPath` file on the image's directory {path}, so the container does not start"
            );
            place.report_error_with(message, "set `mountPath` to the file's path in the container");
            return None;
        }
        files.retain(|file, _| !file.starts_with(&below));
    }
    Some(files)
}

/// Expands `$(VAR)` in a probe's command, using only literal values from the manifest (kubelet,
/// `ExpandContainerCommandOnlyStatic`).
fn expand_static(command: &mut [String], container: &api::Container) {
    for word in command {
        *word = expand::expand(word, |name| {
            let mut variables = container.env.iter().rev();
            let found = variables.find(|variable| variable.name == name);
            found.map(|variable| variable.value.clone().unwrap_or_default())
        });
    }
}

fn ports(container: &api::Container, place: &FieldPath<'_>) -> Vec<(Option<String>, u16)> {
    let mut ports: Vec<(Option<String>, u16)> = Vec::new();
    for (place, port) in place.each("ports", &container.ports) {
        let number = values::port(port.containerPort, &place.key("containerPort"));
        if let Some(name) = &port.name
            && ports.iter().any(|(other, _)| other.as_ref() == Some(name))
        {
            let message = format!("duplicate port name `{name}`");
            place.key("name").report_error(message);
        }
        ports.extend(number.map(|number| (port.name.clone(), number)));
    }
    ports
}
