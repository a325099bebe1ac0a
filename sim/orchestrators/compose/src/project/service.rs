//! Converts one `services:` entry from the file's serde types to the project model.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use itertools::Itertools;
use squall_container::limits::{ExpansionBudget, REPLICAS_MAX};
use squall_container::{BaseDirectory, FileSource, Healthcheck, ImageBuild, WithOrigin, values};
use squall_host::diagnostic::KeyPath;
use squall_host::{Diagnostic, Origin};
use squall_yaml::{Either, FileProblems, Located, SingleOrMany};

use super::file::{self, EnvFile, RestartCondition};
use super::forms::{NamedEntries, PortEntries};
use super::layers::LineOrigins;
use super::model::*;
use super::mounts::DOCKER_SOCKET;
use super::scalars::{Address, NetworkModeKind, VariableValue};
use super::size::PORTS_MAX;

/// The default timeout of `docker stop` (docs.docker.com, "docker container stop").
const STOP_GRACE: Duration = Duration::from_secs(10);

/// Docker's default bridge network, used by `network_mode: bridge`. It needs no declaration.
pub(super) const BRIDGE: &str = "docker0";

/// State shared while converting a file's services, including the collected errors.
pub(super) struct ServiceReader<'a> {
    /// Bounds the env files of all services.
    pub(super) budget: ExpansionBudget,
    /// The number of ports in the services so far.
    pub(super) port_count: u64,
    pub(super) source: &'a FileSource,
    pub(super) sources: &'a LineOrigins,
    pub(super) directory: BaseDirectory,
    pub(super) variables: &'a BTreeMap<String, String>,
    pub(super) problems: &'a mut FileProblems,
    pub(super) ignored: Vec<(String, Origin)>,
    /// The names in the top-level `volumes:`.
    pub(super) volumes: Vec<String>,
    /// The top-level configs and secrets, keyed by section (`configs` or `secrets`) and name.
    /// An external one has no source.
    pub(super) contents: BTreeMap<(&'static str, String), Option<MountSource>>,
    /// See [`ComposeService::unsupported`]. Collected for the current service.
    pub(super) unsupported: Vec<WithOrigin<String>>,
}

impl ServiceReader<'_> {
    pub(super) fn at<T>(&self, line: u32, value: T) -> WithOrigin<T> {
        let origin = self.sources.origin(line);
        WithOrigin { value, origin }
    }

    pub(super) fn located<T>(&self, Located { line, value }: Located<T>) -> WithOrigin<T> {
        self.at(line, value)
    }

    pub(super) fn note_ignored(&mut self, line: u32, what: impl Into<String>) {
        let origin = self.sources.origin(line);
        self.ignored.push((what.into(), origin));
    }

    pub(super) fn note_unsupported(&mut self, line: u32, what: impl Into<String>) {
        let what = self.at(line, what.into());
        self.unsupported.push(what);
    }

    pub(super) fn service(&mut self, name: &Located<String>, raw: file::Service) -> ComposeService {
        let line = name.line;
        let path = format!("services.{}", name.value);
        self.note_unsimulated_keys(&raw);
        let runtime = self.runtime_settings(&raw);
        self.check_image_and_names(&path, name, &raw);

        let limits = raw.deploy.resources.limits;
        let memory = raw.mem_limit.or(limits.memory);
        let replicas = raw.scale.or(raw.deploy.replicas);
        let replicas = replicas.unwrap_or(Located { line, value: 1 });
        self.check_replicas(&path, line, replicas.value, raw.container_name.as_deref());

        let (mut mounts, mut docker_sockets) = self.volumes(&path, raw.volumes);
        if let Some(key) = raw.use_api_socket.filter(|key| key.value.0) {
            self.note_ignored(key.line, "use_api_socket: the simulated Docker API is read-only");
            docker_sockets.push(self.at(key.line, DOCKER_SOCKET.to_owned()));
        }
        mounts.extend(raw.tmpfs.0.iter().map(|entry| self.tmpfs_mount(entry)));
        mounts.extend(self.contents(&path, "configs", "/", raw.configs));
        mounts.extend(self.contents(&path, "secrets", "/run/secrets/", raw.secrets));
        let mounts = last_per_target(mounts);

        let [command, entrypoint] = [raw.command, raw.entrypoint]
            .map(|words| words.map(|words| self.at(words.line, words.value.0)));
        let policy = raw.deploy.restart_policy;
        self.check_restart_policy(&path, line, policy.as_ref());
        let mut build = raw.build;
        let inline_dockerfile =
            build.as_mut().and_then(|build| self.inline_dockerfile(&path, build));

        let mode = raw.network_mode.map(|mode| Located { line: mode.line, value: mode.value.0 });
        let mode = mode.unwrap_or(Located { line, value: NetworkModeKind::Networks });
        let (networks, extra_addresses) = self.networks(&path, line, &mode, raw.networks);
        let ports = self.published_ports(raw.ports, &mode.value);
        let dns_servers = raw.dns.0.iter();
        let dns_servers =
            dns_servers.filter_map(|it| Some(self.at(it.line, it.value.parse().ok()?)));
        let dns_servers = dns_servers.collect();

        ComposeService {
            name: name.value.clone(),
            origin: self.sources.origin(line),
            config: Default::default(),
            image: raw.image.map(|image| self.located(image)),
            build: build.map(|build| self.at(build.line, self.build(build.value))),
            implementation_name: raw.x_squall.map(|extension| extension.r#use),
            command,
            entrypoint,
            environment: self.environment(&name.value, raw.env_file, raw.environment),
            build_section: None,
            inline_dockerfile,
            labels: self.labels(&name.value, raw.label_file, raw.labels),
            ports,
            exposed: self.exposed(raw.expose),
            depends_on: self.dependencies(raw.depends_on),
            healthcheck: self.healthcheck(raw.healthcheck),
            restart: policy.map(restart).or(raw.restart).unwrap_or(ComposeRestartPolicy::No),
            networks,
            host_network: mode.value == NetworkModeKind::Host,
            // `references::resolve` replaces the references in these two fields with service names.
            network_owner: match mode.value {
                NetworkModeKind::Shared(reference) => Some(self.at(mode.line, reference)),
                _ => None,
            },
            volumes_from: raw
                .volumes_from
                .iter()
                .map(|it| self.at(it.line, volumes_from(it)))
                .collect(),
            extra_addresses,
            dns_servers,
            mounts,
            docker_sockets,
            cpu_limit: raw.cpus.or(limits.cpus).and_then(|cores| cores.0),
            memory_limit_bytes: memory.map(|size| size.0).filter(|bytes| *bytes > 0),
            replicas: self.located(replicas),
            container_name: raw.container_name.map(|name| self.located(name)),
            hostname: raw.hostname,
            stop_grace: raw.stop_grace_period.map_or(STOP_GRACE, |time| time.0),
            pull_policy: raw.pull_policy.map(|policy| policy.0).unwrap_or_default(),
            stop_signal: raw.stop_signal.map(|signal| signal.0),
            extra_hosts: self.hosts(raw.extra_hosts),
            user: raw.user.map(|user| self.located(user)),
            read_only: raw.read_only.filter(|it| it.value.0).map(|it| self.sources.origin(it.line)),
            runtime,
            working_dir: raw.working_dir,
            post_start: raw
                .post_start
                .into_iter()
                .map(|it| self.hook(&path, "post_start", it))
                .collect(),
            pre_stop: raw.pre_stop.into_iter().map(|it| self.hook(&path, "pre_stop", it)).collect(),
            unsupported: std::mem::take(&mut self.unsupported),
        }
    }

    /// Reports a service without an image, and names that are paths.
    fn check_image_and_names(&mut self, path: &str, name: &Located<String>, raw: &file::Service) {
        if raw.image.is_none() && raw.build.is_none() {
            let message = format!("{path}: either `image:` or `build:` must be set");
            self.problems.add(name.line, message);
        }
        // Container names become directory names in the cache of warm starts.
        for name in std::iter::once(name).chain(&raw.container_name) {
            if name.value.contains('/') || name.value == ".." {
                let message = format!("{path}: the name `{}` must not be a path", name.value);
                self.problems.add(name.line, message);
            }
        }
    }

    fn check_restart_policy(
        &mut self,
        path: &str,
        line: u32,
        policy: Option<&file::RestartPolicy>,
    ) {
        if let Some(policy) = policy
            && policy.max_attempts > 0
            && !matches!(policy.condition, None | Some(RestartCondition::OnFailure))
        {
            let message = format!("{path}: `max_attempts` requires `condition: on-failure`");
            self.problems.add(line, message);
        }
    }

    /// Converts `ports:`, which is ignored for a service without a network.
    fn published_ports(
        &mut self,
        all: Vec<Located<PortEntries>>,
        mode: &NetworkModeKind,
    ) -> Vec<WithOrigin<PortMapping>> {
        let mut ports = self.ports(all);
        if let Some(port) = ports.first().filter(|_| *mode == NetworkModeKind::None) {
            self.ignored.push(("ports: the service has no network".into(), port.origin.clone()));
            ports.clear();
        }
        ports
    }

    /// Reports the keys that are not simulated and whose value determines whether that can decide a
    /// verdict.
    fn note_unsimulated_keys(&mut self, raw: &file::Service) {
        for (key, value) in [("models", &raw.models), ("pre_start", &raw.pre_start)] {
            if let Some(value) = value {
                self.note_unsupported(value.line, format!("{key}: this key is not simulated"));
            }
        }
        for Located { line, value } in &raw.external_links {
            let what = format!("external_links: the container `{value}` is not in the project");
            self.note_unsupported(*line, what);
        }
        for (key, mode) in [("ipc", &raw.ipc), ("pid", &raw.pid)] {
            match mode {
                Some(Located { line, value }) if value.contains(':') => {
                    let what =
                        format!("{key}: {value} is not simulated: the namespace is not shared");
                    self.note_unsupported(*line, what);
                }
                Some(mode) => self.note_ignored(mode.line, key),
                None => {}
            }
        }
        if let Some(server) = raw.dns.0.first() {
            self.note_ignored(server.line, "dns");
        }
        for (Located { line, value: name }, _) in &raw.sysctls.0 {
            // These determine when a connection to an unreachable host fails.
            let timeouts = ["keepalive_", "retries2", "syn_retries"];
            if timeouts.iter().any(|timeout| name.starts_with(&format!("net.ipv4.tcp_{timeout}"))) {
                self.note_unsupported(*line, format!("sysctls: {name} is not simulated"));
            } else if !super::runtime::DISABLE_IPV6.contains(&name.as_str()) {
                self.note_ignored(*line, "sysctls");
            }
        }
    }

    fn inline_dockerfile(
        &mut self,
        path: &str,
        build: &mut Located<Either<String, file::Build>>,
    ) -> Option<String> {
        let Either::Right(raw) = &mut build.value else { return None };
        if raw.dockerfile.is_some() && raw.dockerfile_inline.is_some() {
            let message = format!(
                "{path}.build: `dockerfile` and `dockerfile_inline` are mutually exclusive"
            );
            self.problems.add(build.line, message);
        }
        raw.dockerfile_inline.take()
    }

    fn hook(
        &mut self,
        path: &str,
        key: &str,
        hook: Located<file::Hook>,
    ) -> WithOrigin<ComposeHook> {
        let Located { line, value: hook } = hook;
        if hook.command.0.is_empty() {
            self.problems.add(line, format!("{path}.{key}: `command` is empty"));
        }
        let variables = self.resolved(hook.environment);
        let hook = ComposeHook {
            command: hook.command.0,
            environment: variables.filter_map(|(name, value)| Some((name, value?))).collect(),
            user: hook.user,
            is_privileged: hook.privileged.is_some_and(|privileged| privileged.0),
            working_dir: hook.working_dir,
        };
        self.at(line, hook)
    }

    fn check_replicas(&mut self, path: &str, line: u32, replicas: u32, name: Option<&String>) {
        if replicas > REPLICAS_MAX {
            let message = format!("{path}: {replicas} replicas exceed the limit of {REPLICAS_MAX}");
            self.problems.add(line, message);
        }
        if let Some(name) = name.filter(|_| replicas > 1) {
            let message =
                format!("{path}: {replicas} containers cannot share `container_name: {name}`");
            self.problems.add(line, message);
        }
    }

    fn ports(&mut self, all: Vec<Located<PortEntries>>) -> Vec<WithOrigin<PortMapping>> {
        let mut ports = Vec::new();
        for Located { line, value: entries } in all {
            let was_within_limit = self.port_count <= PORTS_MAX;
            self.port_count += u64::from(entries.count);
            if self.port_count <= PORTS_MAX {
                ports.extend(entries.mappings().map(|port| self.at(line, port)));
            } else if was_within_limit {
                let message = format!("the project exceeds the limit of {PORTS_MAX} ports");
                self.problems.add_with_help(line, message, "use smaller port ranges");
            }
        }
        let key = |port: &PortMapping| (port.host_ip, port.published, port.target, port.udp);
        ports.into_iter().unique_by(|port| key(&port.value)).collect()
    }

    fn exposed(&mut self, all: Vec<Located<PortEntries>>) -> Vec<WithOrigin<u16>> {
        let all = self.ports(all);
        all.iter().map(|port| port.with(port.value.target)).collect()
    }

    /// Returns one address for each name of `extra_hosts:`: the first IPv4 address, if there is one.
    fn hosts(
        &mut self,
        NamedEntries(entries): NamedEntries<SingleOrMany<Address>>,
    ) -> Vec<WithOrigin<(String, Option<IpAddr>)>> {
        let all = entries.iter().flat_map(|(name, all)| all.0.iter().map(move |it| (name, it.0)));
        let mut hosts: Vec<WithOrigin<(String, Option<IpAddr>)>> = Vec::new();
        for (name, address) in
            all.sorted_by_key(|(_, address)| address.is_some_and(|it| it.is_ipv6()))
        {
            match hosts.iter().find(|host| host.value.0 == name.value) {
                None => hosts.push(self.at(name.line, (name.value.clone(), address))),
                Some(host) if host.value.1 == address => {}
                Some(_) => {
                    let what = format!("extra_hosts: further addresses of `{}`", name.value);
                    self.note_ignored(name.line, what);
                }
            }
        }
        hosts
    }

    fn dependencies(
        &self,
        NamedEntries(all): NamedEntries<file::Dependency>,
    ) -> Vec<WithOrigin<ServiceDependency>> {
        let one = |(service, raw): (Located<String>, file::Dependency)| {
            let dependency = ServiceDependency {
                service: service.value,
                condition: raw.condition.unwrap_or(DependencyCondition::Started),
                required: raw.required.is_none_or(|required| required.0),
                restart: raw.restart.is_some_and(|restart| restart.0),
            };
            self.at(service.line, dependency)
        };
        all.into_iter().map(one).collect()
    }

    /// Returns a service's networks and [`ComposeService::extra_addresses`].
    fn networks(
        &mut self,
        path: &str,
        line: u32,
        mode: &Located<NetworkModeKind>,
        NamedEntries(mut networks): NamedEntries<file::Attachment>,
    ) -> (Vec<WithOrigin<ServiceNetwork>>, Vec<WithOrigin<IpAddr>>) {
        if mode.value != NetworkModeKind::Networks && !networks.is_empty() {
            let message = format!("{path}: `network_mode` and `networks` are mutually exclusive");
            self.problems.add(mode.line, message);
        }
        let only = match mode.value {
            NetworkModeKind::Networks => "default",
            NetworkModeKind::Bridge => BRIDGE,
            _ => return (Vec::new(), Vec::new()),
        };
        // The container's address is on its first network.
        networks.sort_by_key(|(_, raw)| raw.ipv4_address.is_none());
        let extra = networks.iter().enumerate().flat_map(|(index, (network, raw))| {
            let ipv4 = raw.ipv4_address.filter(|_| index > 0).map(IpAddr::from);
            let addresses = ipv4.into_iter().chain(raw.ipv6_address.map(IpAddr::from));
            addresses.map(|address| self.at(network.line, address))
        });
        let extra = extra.collect();
        if networks.is_empty() {
            let value = only.to_owned();
            networks.push((Located { line, value }, file::Attachment::default()));
        }
        let one = |(network, raw): (Located<String>, file::Attachment)| {
            let attachment = ServiceNetwork {
                network: network.value,
                aliases: raw.aliases,
                address: raw.ipv4_address,
            };
            self.at(network.line, attachment)
        };
        (networks.into_iter().map(one).collect(), extra)
    }

    /// Returns each variable's name and value. A variable without a value inherits it from the
    /// project's variables.
    fn resolved(
        &self,
        NamedEntries(all): NamedEntries<VariableValue>,
    ) -> impl Iterator<Item = (String, Option<String>)> {
        let outer = self.variables;
        all.into_iter().map(|(name, VariableValue(value))| {
            let value = value.or_else(|| outer.get(&name.value).cloned());
            (name.value, value)
        })
    }

    fn build(&self, build: Either<String, file::Build>) -> ImageBuild {
        let (context, raw) = match build {
            Either::Left(context) => (Some(context), file::Build::default()),
            Either::Right(mut raw) => (raw.context.take(), raw),
        };
        let args = self.resolved(raw.args);
        ImageBuild {
            context: context.unwrap_or_else(|| ".".to_owned()),
            dockerfile: raw.dockerfile.unwrap_or_else(|| "Dockerfile".to_owned()),
            args: args.filter_map(|(name, value)| Some((name, value?))).collect(),
            target: raw.target,
        }
    }

    /// Returns the variables from `env_file:`, overridden by `environment:`.
    fn environment(
        &mut self,
        service: &str,
        SingleOrMany(files): SingleOrMany<Located<Either<String, EnvFile>>>,
        raw: NamedEntries<VariableValue>,
    ) -> BTreeMap<String, String> {
        let mut environment = BTreeMap::new();
        let key = service_path(service).key("env_file");
        for Located { line, value } in files {
            let file = match value {
                Either::Left(path) => EnvFile::new(path),
                Either::Right(file) => file,
            };
            environment.extend(self.read_env_file(&key, line, &file));
        }
        for (name, value) in self.resolved(raw) {
            match value {
                Some(value) => environment.insert(name, value),
                None => environment.remove(&name),
            };
        }
        environment
    }

    /// Returns the labels from `label_file:`, overridden by `labels:`.
    fn labels(
        &mut self,
        service: &str,
        SingleOrMany(files): SingleOrMany<Located<String>>,
        NamedEntries(raw): NamedEntries<Option<String>>,
    ) -> BTreeMap<String, String> {
        let mut labels = BTreeMap::new();
        let key = service_path(service).key("label_file");
        for Located { line, value } in files {
            labels.extend(self.read_env_file(&key, line, &EnvFile::new(value)));
        }
        labels.extend(raw.into_iter().map(|(key, value)| (key.value, value.unwrap_or_default())));
        labels
    }

    /// Returns the entries of the file that `key` names at `line`, or none after reporting an error.
    fn read_env_file(
        &mut self,
        key: &KeyPath,
        line: u32,
        file: &EnvFile,
    ) -> BTreeMap<String, String> {
        if self.budget.is_exceeded() {
            return BTreeMap::new();
        }
        let path = self.directory.resolve(&file.path);
        let text = match self.source.read_text(&path) {
            Ok(text) => text,
            Err(message) => {
                if file.required.as_ref().is_none_or(|required| required.0) {
                    self.problems.add_with_path(line, key.clone(), format!("{path}: {message}"));
                }
                return BTreeMap::new();
            }
        };
        let values = match file.format {
            Some(file::EnvFormat::Raw) => Ok(raw_env_file(&text, self.variables)),
            None => values::env_file(&text, self.variables),
        };
        let values = values.unwrap_or_else(|(line, message)| {
            self.problems.extend(Diagnostic::at(Origin::new(path, line), message));
            BTreeMap::new()
        });
        let charged = self.budget.charge(values.values().map(String::len).sum());
        if let Err(message) = charged.and(self.budget.charge_file(&text)) {
            self.problems.add_with_path(line, key.clone(), message);
        }
        values
    }

    fn healthcheck(&self, raw: Option<Located<file::Healthcheck>>) -> HealthcheckSetting {
        let Some(Located { line, value: raw }) = raw else {
            return HealthcheckSetting::Image;
        };
        let line = raw.test.as_ref().map_or(line, |test| test.line);
        let test = raw.test.map_or(Some(Vec::new()), |test| test.value.0);
        let is_disabled = raw.disable.is_some_and(|disable| disable.0);
        let Some(test) = test.filter(|_| !is_disabled) else {
            return HealthcheckSetting::Disabled;
        };
        let check = Healthcheck {
            test,
            interval: raw.interval.0,
            timeout: raw.timeout.0,
            retries: raw.retries,
            start_period: raw.start_period.0,
            start_interval: raw.start_interval.0,
        };
        HealthcheckSetting::Given(self.at(line, check))
    }
}

/// Keeps the last of several mounts with the same target, which is the one that applies.
fn last_per_target(mounts: Vec<WithOrigin<ComposeMount>>) -> Vec<WithOrigin<ComposeMount>> {
    let unique = mounts.into_iter().rev().unique_by(|mount| mount.value.target.clone());
    let mut mounts: Vec<_> = unique.collect();
    mounts.reverse();
    mounts
}

/// Parses an env file as `docker run --env-file` does: without quotes, escapes or interpolation.
fn raw_env_file(text: &str, outer: &BTreeMap<String, String>) -> BTreeMap<String, String> {
    let lines = text.lines().map(str::trim_start).filter(|line| !line.starts_with('#'));
    let entries =
        lines.filter_map(|line| line.split_once('=').or_else(|| Some((line, outer.get(line)?))));
    entries.map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
}

/// Parses `SERVICE[:MODE]` or `container:NAME[:MODE]`.
fn volumes_from(text: &str) -> VolumesFrom {
    let (source, mode) = text
        .rsplit_once(':')
        .filter(|(_, mode)| matches!(*mode, "ro" | "rw"))
        .unwrap_or((text, "rw"));
    VolumesFrom { service: source.to_owned(), is_read_only: mode == "ro" }
}

/// Converts a Swarm restart policy as Compose does (docker/compose, `getRestartPolicy`). Without a
/// condition, there is no restart.
fn restart(policy: file::RestartPolicy) -> ComposeRestartPolicy {
    match policy.condition {
        Some(RestartCondition::Any) => ComposeRestartPolicy::Always,
        Some(RestartCondition::OnFailure) => ComposeRestartPolicy::on_failure(policy.max_attempts),
        Some(RestartCondition::None) | None => ComposeRestartPolicy::No,
    }
}
