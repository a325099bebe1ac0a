//! One container of a pod's template.

use std::sync::Arc;

use squall_host::launch::ServiceSurroundings;
use squall_yaml::{YamlNode, YamlValue};

use super::template::PodContext;
use super::volumes::{PodVolumes, VolumeFiles};
use super::{deployed, env, probes, values};
use crate::cast::{self, ContainerManifest, ContainerPlayer, PlayerRefusal};
use crate::images::rights::ContainerRights;
use crate::images::{self, KnownImage, NOBODY, WantedImage, alpine};
use crate::kubernetes::api;
use crate::kubernetes::place::FieldPath;
use crate::kubernetes::plan::{EnvValue, FileValue, PodContainer, ProbeCheck};
use crate::kubernetes::quantity::ResourceQuantity;
use crate::kubernetes::{expand, names};
use crate::scripts::{self, ScriptFile};

/// What shells are told to write for the namespace of their pod, as in kubernetes.io, "Init Containers".
const OWN_NAMESPACE: &str = "$(cat /var/run/secrets/kubernetes.io/serviceaccount/namespace)";

/// The plan of a container; `None` after a complaint.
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
        place.complain("an image is required");
        return None;
    }
    let ports = ports(container, place);
    let (mounted, mounts) = disks.mounts(container, place, seen);
    let written = container.command.iter().chain(&container.args);
    let written: Vec<String> =
        written.map(|word| word.replace(OWN_NAMESPACE, seen.namespace)).collect();
    let file = |path: &str| disks.file(container, &mounted, path);
    if let Some((message, help)) = scripts::refused(image, "", &written, &file) {
        place.key("command").complain_with(message, help);
        return None;
    }
    let script = scripts::unfolded(&written, |path| Some(file(path)?.text));
    let line = script.as_ref().unwrap_or(&written);
    let stopped = images::missing_tool(image, "", line)
        .or_else(|| images::lookup_in_vain(image, line))
        .or_else(|| scripts::writes_in_vain(line, &disks.read_only(container)));
    if let Some((message, help)) = stopped {
        place.key("command").complain_with(message, help);
        return None;
    }
    let is_first = container.command.is_empty();
    let rights = rights(container, place, seen);
    if let Some((message, help)) = images::entry::refuses(image, is_first, line, rights.user) {
        place.key("command").complain_with(message, help);
        return None;
    }
    if let Some((message, help)) = rights.refuse(image, is_first, line) {
        place.key("securityContext").complain_with(message, help);
        return None;
    }
    let role = role(container, image, &written, script.as_deref(), &file, place, seen);
    let covered = covered(container, &mounted);
    let misses = |check: &[String]| {
        let program = role.as_ref().map_or("", |role| &role.program);
        let texts = mounted.iter().filter_map(|(path, file)| match file {
            FileValue::Text(file) => Some((&**path, &*file.content)),
            FileValue::Field(_) => None,
        });
        let is_hidden = mounted.keys().any(|path| alpine::is_default(path))
            || covered.iter().any(|folder| "/etc/nginx/conf.d".starts_with(&**folder));
        alpine::misses(image, program, check, !is_hidden, texts)
    };
    let own = probes::ProbeContext {
        ports: &ports,
        misses: &misses,
        file: &file,
        image,
        role: role.as_ref(),
        seen,
    };
    // Nobody would answer.
    let is_played = role.as_ref().is_none_or(|role| role.program != NOBODY);
    let probe = |name, probe: &Option<api::Probe>, once| {
        let probe = probe.as_ref().filter(|_| is_played);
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
    for name in images::bitnami::unread(image, env.iter().map(|(name, _)| name)) {
        place.key("env").without_effect(name);
    }
    check_requests(container, place);
    check_memory(container, place);
    let limit = |name| values::quantity(&container.resources.limits, name);
    let cpu_limit = limit("cpu").map(ResourceQuantity::cores);
    let memory_limit_bytes = limit("memory").map(ResourceQuantity::whole);
    let role = role?;
    if memory_limit_bytes.is_some() && role.program != images::REAL {
        let place = place.at("resources.limits.memory");
        place.without_effect("only real programs run out of memory here");
    }
    let deployed = match &role.deployed {
        Some(local) => Some(deployed::container(container, local, place, seen)?),
        None => None,
    };
    let (program, mut args) = (role.program, role.args);
    let mut env = env;
    if let Some((_, own_args, own_env)) = &deployed {
        args.clone_from(own_args);
        env.splice(0..0, own_env.clone());
    }
    // The text of a script is not the manifest's: nothing is expanded in it.
    if script.as_ref().is_some_and(|script| args.get(1..) == script.get(1..)) {
        args = expand::kept(args);
    }
    let Some(mut load) = (seen.around.surroundings.load)(&program) else {
        let message = format!("there is no program `{program}`");
        place.complain_with(message, images::NO_PROGRAM);
        return None;
    };
    if images::shell::is_deaf(image, &written) && program != images::COMMANDS {
        let (message, help) = images::shell::DEAF;
        let message = format!("{message} at the end of the grace period");
        place.key("command").warn_with(message, help);
        load = load.deaf();
    }
    if let Some(lacks) = &role.lacks {
        load = load.assuming(lacks);
    }
    let fills_templates = deployed.is_none() && images::entry::fills(&program, is_first, line);
    if deployed.is_none() {
        let data = env.iter().find(|(name, _)| name == "PGDATA").map(|(_, value)| value);
        let own = match data {
            Some(EnvValue::Literal(path)) => Some(path.as_str()),
            _ => None,
        };
        for (place, mount) in place.each("volumeMounts", &container.volumeMounts) {
            let place = place.key("mountPath");
            let refused = images::postgres::refuses(image, data.is_some(), &mount.mountPath);
            if let Some((message, help)) = refused {
                place.complain_with(message, help);
                return None;
            }
            let is_disk = mount.subPath.is_empty() && seen.is_claimed(&mount.name);
            let doubt = images::postgres::crowds(image, own, &mount.mountPath, is_disk);
            if let Some((message, help)) = doubt {
                place.warn_with(message, help);
            }
        }
    }
    let mut files = match &deployed {
        Some(_) => VolumeFiles::new(),
        None => of_image(container, role.image, &program, place, &covered)?,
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
        // The rest is known when all workloads are.
        around: Arc::new(ServiceSurroundings {
            base: image.to_owned(),
            commands: vec![line.join(" ")],
            ..ServiceSurroundings::default()
        }),
    })
}

/// What its manifest lets it do.
fn rights<'a>(
    container: &'a api::Container,
    place: &FieldPath<'a>,
    seen: &PodContext<'a>,
) -> ContainerRights<'a> {
    let security = |name| seen.security(place, name);
    let is_set = |name| security(name).and_then(YamlNode::text) == Some("true");
    let capabilities = |name| match security("capabilities").and_then(|node| node.get(name)) {
        Some(YamlNode { value: YamlValue::List(names), .. }) => {
            names.iter().filter_map(YamlNode::text).collect()
        }
        _ => Vec::new(),
    };
    ContainerRights {
        user: security("runAsUser").and_then(YamlNode::text),
        is_root_forbidden: is_set("runAsNonRoot"),
        is_read_only: is_set("readOnlyRootFilesystem"),
        dropped: capabilities("drop"),
        added: capabilities("add"),
        mounted: container.volumeMounts.iter().map(|mount| &*mount.mountPath).collect(),
        installed: "",
    }
}

/// Who plays it; `None` after a complaint.
fn role(
    container: &api::Container,
    image: &str,
    written: &[String],
    script: Option<&[String]>,
    file: &dyn Fn(&str) -> Option<ScriptFile>,
    place: &FieldPath<'_>,
    seen: &PodContext<'_>,
) -> Option<ContainerPlayer> {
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
        is_entered: container.command.is_empty(),
        is_job: ends(container, seen),
        is_attended: ["stdin", "tty"]
            .iter()
            .any(|key| place.key(key).node().and_then(YamlNode::text) == Some("true")),
    };
    // `command` takes the place of the entry point, `args` that of the image's command
    // (kubernetes.io, "Define a Command and Arguments for a Container").
    let command = place.key(if part.is_entered { "args" } else { "command" });
    match cast::cast(&part, surroundings) {
        Ok(role) => {
            for what in &role.remarks {
                command.without_effect(what);
            }
            Some(role)
        }
        Err(PlayerRefusal::Image(message, help)) => {
            place.key("image").complain_with(message, help);
            None
        }
        Err(PlayerRefusal::Command(message, help)) => {
            command.complain_with(message, help);
            None
        }
    }
}

/// Whether it has to end: others wait for it, or nobody starts it again.
fn ends(container: &api::Container, seen: &PodContext<'_>) -> bool {
    let mut inits = seen.spec.initContainers.iter();
    let is_init = inits.any(|init| init.name == container.name);
    let is_over = ["OnFailure", "Never"].contains(&seen.spec.restartPolicy.as_str());
    container.restartPolicy.is_none() && (is_init || is_over)
}

/// Complains of parts of a byte, which the API server takes and no runtime can.
fn check_memory(container: &api::Container, place: &FieldPath<'_>) {
    for (key, amounts) in
        [("limits", &container.resources.limits), ("requests", &container.resources.requests)]
    {
        if let Some(amount) = amounts.get("memory").map(ToString::to_string)
            && let Some(number) = amount.strip_suffix('m')
        {
            let message = format!("{amount} are thousandths of a byte");
            let help = format!("write {number}Mi for megabytes");
            place.at(&format!("resources.{key}.memory")).complain_with(message, help);
        }
    }
}

/// Nobody can ask for more than he may have.
fn check_requests(container: &api::Container, place: &FieldPath<'_>) {
    let requests = place.at("resources.requests");
    let api::ResourceRequirements { requests: wanted, limits } = &container.resources;
    for name in wanted.keys() {
        let limit = values::quantity(limits, name);
        if limit.is_some_and(|limit| values::quantity(wanted, name) > Some(limit)) {
            requests.key(name).complain("is more than its limit");
        }
    }
}

/// The folders over which a volume is mounted, and not a single file of it.
fn covered(container: &api::Container, mounted: &VolumeFiles) -> Vec<String> {
    let paths = container.volumeMounts.iter().map(|mount| mount.mountPath.trim_end_matches('/'));
    paths.filter(|path| !mounted.contains_key(*path)).map(str::to_owned).collect()
}

/// What the image brings along, unless a volume hides it; `None` after a complaint.
fn of_image(
    container: &api::Container,
    image: Option<&'static KnownImage>,
    program: &str,
    place: &FieldPath<'_>,
    covered: &[String],
) -> Option<VolumeFiles> {
    let mounts = container.volumeMounts.iter();
    let origin = images::origin(image, program, mounts.map(|mount| &*mount.mountPath));
    let mut files: VolumeFiles = origin
        .into_iter()
        .flat_map(KnownImage::files)
        .map(|(path, file)| (path, FileValue::Text(file)))
        .collect();
    for (place, mount) in place.each("volumeMounts", &container.volumeMounts) {
        let (path, place) = (mount.mountPath.trim_end_matches('/'), place.key("mountPath"));
        let (below, name) = (format!("{path}/"), path.rsplit('/').next().unwrap_or_default());
        let is_folder = covered.iter().any(|folder| folder == path);
        if is_folder && files.contains_key(path) {
            let message = format!(
                "{path} is a file of the image, and a volume is a folder, so the container does not start"
            );
            place.complain_with(message, format!("add `subPath: {name}`"));
            return None;
        }
        if !is_folder && files.keys().any(|file| file.starts_with(&below)) {
            let message = format!(
                "{path} is a folder of the image, and `subPath` a file, so the container does not start"
            );
            place.complain_with(message, "write the path of the file in the container");
            return None;
        }
        files.retain(|file, _| !file.starts_with(&below));
    }
    Some(files)
}

/// The words of a probe see the values that stand in the manifest, and no others (kubelet,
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
            let message = format!("the port name `{name}` is there twice");
            place.key("name").complain(message);
        }
        ports.extend(number.map(|number| (port.name.clone(), number)));
    }
    ports
}
