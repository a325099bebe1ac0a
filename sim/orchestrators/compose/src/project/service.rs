//! Converts one `services:` entry from the file's serde types to the project model.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use squall_container::limits::{ExpansionBudget, REPLICAS_MAX};
use squall_container::{BaseDirectory, FileSource, Healthcheck, ImageBuild, WithOrigin, values};
use squall_host::{Diagnostic, Origin};
use squall_yaml::{Either, FileProblems, Located as InFile, SingleOrMany};

use super::file::{self, EnvFile, NetworkMode, RestartCondition};
use super::forms::{NamedEntries, PortEntries};
use super::layers::LineOrigins;
use super::model::*;
use super::scalars::{Address, VariableValue};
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
    pub(super) without_effect: Vec<(String, Origin)>,
    /// The names in the top-level `volumes:`.
    pub(super) volumes: Vec<String>,
    /// The top-level configs and secrets, keyed by section (`configs` or `secrets`) and name.
    pub(super) contents: BTreeMap<(&'static str, String), MountSource>,
}

impl ServiceReader<'_> {
    pub(super) fn at<T>(&self, line: u32, value: T) -> WithOrigin<T> {
        let origin = self.sources.origin(line);
        WithOrigin { value, origin }
    }

    pub(super) fn located<T>(&self, InFile { line, value }: InFile<T>) -> WithOrigin<T> {
        self.at(line, value)
    }

    pub(super) fn note_ignored(&mut self, line: u32, what: impl Into<String>) {
        let origin = self.sources.origin(line);
        self.without_effect.push((what.into(), origin));
    }

    pub(super) fn service(&mut self, name: &InFile<String>, own: file::Service) -> ComposeService {
        let (line, path) = (name.line, format!("services.{}", name.value));
        let limits = own.deploy.resources.limits;
        let memory = own.mem_limit.or(limits.memory);
        if own.image.is_none() && own.build.is_none() {
            let message = format!("{path}: either `image:` or `build:` must be set");
            self.problems.add(line, message);
        }
        // Container names become directory names in the cache of warm starts.
        for name in std::iter::once(name).chain(&own.container_name) {
            if name.value.contains('/') || name.value == ".." {
                let message = format!("{path}: the name `{}` must not be a path", name.value);
                self.problems.add(name.line, message);
            }
        }
        let replicas = own.scale.or(own.deploy.replicas);
        let replicas = replicas.unwrap_or(InFile { line, value: 1 });
        self.check_replicas(&path, line, replicas.value, own.container_name.as_deref());
        let mut mounts = self.volumes(&path, own.volumes);
        for directory in own.tmpfs.0.iter().filter(|directory| directory.value.contains("size=")) {
            self.note_ignored(directory.line, "tmpfs: size");
        }
        let in_memory = own.tmpfs.0.into_iter().map(|directory| {
            let target = directory.value.split(':').next().unwrap_or_default();
            let mount = ComposeMount {
                source: MountSource::Memory,
                target: target.to_owned(),
                create: false,
                is_read_only: false,
            };
            self.at(directory.line, mount)
        });
        mounts.extend(in_memory);
        mounts.extend(self.contents(&path, "configs", "/", own.configs));
        mounts.extend(self.contents(&path, "secrets", "/run/secrets/", own.secrets));
        for (names, key) in [(own.cap_add, "cap_add"), (own.cap_drop, "cap_drop")] {
            if let Some(names) = names {
                self.note_ignored(names.line, key);
            }
        }
        let [command, entrypoint] = [own.command, own.entrypoint]
            .map(|words| words.map(|words| self.at(words.line, words.value.0)));
        let policy = own.deploy.restart_policy;
        if let Some(policy) = &policy
            && policy.max_attempts > 0
            && !matches!(policy.condition, None | Some(RestartCondition::OnFailure))
        {
            let message = format!("{path}: `max_attempts` requires `condition: on-failure`");
            self.problems.add(line, message);
        }
        let build = own.build;
        let mode = own.network_mode.as_ref().map(|mode| mode.value);
        ComposeService {
            name: name.value.clone(),
            origin: self.sources.origin(line),
            image: own.image.map(|image| self.located(image)),
            build: build.map(|build| self.at(build.line, self.build(build.value))),
            command,
            entrypoint,
            environment: self.environment(&path, own.env_file, own.environment),
            labels: labels(own.labels),
            ports: self.ports(own.ports),
            exposed: self.exposed(own.expose),
            depends_on: self.dependencies(own.depends_on),
            healthcheck: self.healthcheck(own.healthcheck),
            restart: policy.map(restart).or(own.restart).unwrap_or(ComposeRestartPolicy::No),
            networks: self.networks(&path, line, own.network_mode, own.networks),
            host_network: mode == Some(NetworkMode::Host),
            mounts,
            cpu_limit: own.cpus.or(limits.cpus).and_then(|cores| cores.0),
            memory_limit_bytes: memory.map(|size| size.0),
            replicas: self.located(replicas),
            container_name: own.container_name.map(|name| self.located(name)),
            hostname: own.hostname,
            stop_grace: own.stop_grace_period.map_or(STOP_GRACE, |time| time.0),
            stop_signal: own.stop_signal.map(|signal| signal.0.to_owned()),
            extra_hosts: self.hosts(own.extra_hosts),
            user: own.user.map(|user| self.located(user)),
            read_only: own.read_only.filter(|it| it.value.0).map(|it| self.sources.origin(it.line)),
            init: own.init.filter(|it| it.value.0).map(|it| self.sources.origin(it.line)),
            is_interactive: [own.stdin_open, own.tty].into_iter().flatten().any(|it| it.0),
            working_dir: own.working_dir,
            post_start: own.post_start.into_iter().map(|hook| self.hook(&path, hook)).collect(),
        }
    }

    fn hook(&mut self, path: &str, hook: InFile<file::Hook>) -> WithOrigin<ComposeHook> {
        let InFile { line, value: hook } = hook;
        if hook.command.0.is_empty() {
            self.problems.add(line, format!("{path}.post_start: `command` is empty"));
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

    fn ports(&mut self, all: Vec<InFile<PortEntries>>) -> Vec<WithOrigin<PortMapping>> {
        let mut ports = Vec::new();
        for InFile { line, value: entries } in all {
            let was_within_limit = self.port_count <= PORTS_MAX;
            self.port_count += u64::from(entries.count);
            if self.port_count <= PORTS_MAX {
                ports.extend(entries.mappings().map(|port| self.at(line, port)));
            } else if was_within_limit {
                let message = format!("the project exceeds the limit of {PORTS_MAX} ports");
                self.problems.add_with_help(line, message, "use smaller port ranges");
            }
        }
        ports
    }

    fn exposed(&mut self, all: Vec<InFile<PortEntries>>) -> Vec<WithOrigin<u16>> {
        let all = self.ports(all);
        all.iter().map(|port| port.with(port.value.target)).collect()
    }

    fn hosts(
        &self,
        NamedEntries(hosts): NamedEntries<Address>,
    ) -> Vec<WithOrigin<(String, Option<IpAddr>)>> {
        let host = |(name, address): (InFile<String>, Address)| {
            self.at(name.line, (name.value, address.0))
        };
        hosts.into_iter().map(host).collect()
    }

    fn dependencies(
        &self,
        NamedEntries(all): NamedEntries<file::Dependency>,
    ) -> Vec<WithOrigin<ServiceDependency>> {
        let one = |(service, own): (InFile<String>, file::Dependency)| {
            let dependency = ServiceDependency {
                service: service.value,
                condition: own.condition.unwrap_or(DependencyCondition::Started),
                required: own.required.is_none_or(|required| required.0),
                restart: own.restart.is_some_and(|restart| restart.0),
            };
            self.at(service.line, dependency)
        };
        all.into_iter().map(one).collect()
    }

    fn networks(
        &mut self,
        path: &str,
        line: u32,
        mode: Option<InFile<NetworkMode>>,
        NamedEntries(mut networks): NamedEntries<file::Attachment>,
    ) -> Vec<WithOrigin<ServiceNetwork>> {
        if let Some(mode) = &mode
            && !networks.is_empty()
        {
            let message = format!("{path}: `network_mode` and `networks` are mutually exclusive");
            self.problems.add(mode.line, message);
        }
        let only = match mode.map(|mode| mode.value) {
            Some(NetworkMode::Host) => return Vec::new(),
            Some(NetworkMode::Bridge) => BRIDGE,
            None => "default",
        };
        if networks.is_empty() {
            let value = only.to_owned();
            networks.push((InFile { line, value }, file::Attachment::default()));
        }
        let one = |(network, own): (InFile<String>, file::Attachment)| {
            let attachment = ServiceNetwork {
                network: network.value,
                aliases: own.aliases,
                address: own.ipv4_address,
            };
            self.at(network.line, attachment)
        };
        networks.into_iter().map(one).collect()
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
        let (context, own) = match build {
            Either::Left(context) => (Some(context), file::Build::default()),
            Either::Right(mut own) => (own.context.take(), own),
        };
        let args = self.resolved(own.args);
        ImageBuild {
            context: context.unwrap_or_else(|| ".".to_owned()),
            dockerfile: own.dockerfile.unwrap_or_else(|| "Dockerfile".to_owned()),
            args: args.filter_map(|(name, value)| Some((name, value?))).collect(),
            target: own.target,
        }
    }

    /// Returns the variables from `env_file:`, overridden by `environment:`.
    fn environment(
        &mut self,
        path: &str,
        SingleOrMany(files): SingleOrMany<InFile<Either<String, EnvFile>>>,
        own: NamedEntries<VariableValue>,
    ) -> BTreeMap<String, String> {
        let mut environment = BTreeMap::new();
        for InFile { line, value } in files {
            let (file, is_required) = match value {
                Either::Left(file) => (file, true),
                Either::Right(own) => (own.path, own.required.is_none_or(|required| required.0)),
            };
            if self.budget.is_exceeded() {
                break;
            }
            let file = self.directory.resolve(&file);
            match self.source.read_text(&file) {
                Ok(text) => match values::env_file(&text, self.variables) {
                    Ok(values) => {
                        let charged = self.budget.charge(values.values().map(String::len).sum());
                        if let Err(message) = charged.and(self.budget.charge_file(&text)) {
                            self.problems.add(line, format!("{path}.env_file: {message}"));
                        }
                        environment.extend(values);
                    }
                    Err((line, message)) => {
                        let origin = Origin::new(file, line);
                        self.problems.extend(Diagnostic::at(origin, message));
                    }
                },
                Err(_) if !is_required => {}
                Err(message) => {
                    let message = format!("{path}.env_file: {file}: {message}");
                    self.problems.add(line, message);
                }
            }
        }
        for (name, value) in self.resolved(own) {
            match value {
                Some(value) => environment.insert(name, value),
                None => environment.remove(&name),
            };
        }
        environment
    }

    fn healthcheck(&self, own: Option<InFile<file::Healthcheck>>) -> HealthcheckSetting {
        let Some(InFile { line, value: own }) = own else {
            return HealthcheckSetting::Image;
        };
        let line = own.test.as_ref().map_or(line, |test| test.line);
        let test = own.test.map_or(Some(Vec::new()), |test| test.value.0);
        let is_disabled = own.disable.is_some_and(|disable| disable.0);
        let Some(test) = test.filter(|_| !is_disabled) else {
            return HealthcheckSetting::Disabled;
        };
        let check = Healthcheck {
            test,
            interval: own.interval.0,
            timeout: own.timeout.0,
            retries: own.retries,
            start_period: own.start_period.0,
            start_interval: own.start_interval.0,
        };
        HealthcheckSetting::Given(self.at(line, check))
    }
}

fn labels(NamedEntries(labels): NamedEntries<Option<String>>) -> BTreeMap<String, String> {
    let labels = labels.into_iter();
    let labels = labels.map(|(key, value)| (key.value, value.unwrap_or_default()));
    labels.collect()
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
