//! Serde types for a Compose file, using the specification's key names.
//!
//! Each key is supported, ignored, or rejected with a suggested alternative. Any other key is
//! reported as unknown.

use std::net::Ipv4Addr;

use serde::Deserialize;
use squall_yaml::{Either, Located, OrderedMap, SingleOrMany, WithoutEffect};

use super::forms::{CommandWords, HealthcheckTest, NamedEntries, PortEntries};
use super::model::{ComposeMount, ComposeRestartPolicy, DependencyCondition};
use super::scalars::{Address, Cores, Pause, Size, StopSignal, Subnet, Time, Truth, VariableValue};

/// A key that has no effect on a run, under Docker or Squall, and is ignored without a note.
type Irrelevant = serde::de::IgnoredAny;

/// Declares structs for YAML mappings, with required keys in parentheses and optional keys in
/// braces. Keys listed after `..` are accepted but ignored; giving such a key a type restricts its
/// values.
macro_rules! mappings {
    (@type) => { WithoutEffect };
    (@type $type:ident) => { $type };
    ($(
        $(#[$about:meta])*
        $name:ident $(($($must:ident: $must_type:ty),*))? {
            $($can:ident: $can_type:ty,)*
            $(.. $($other:ident $(: $good:ident)?)*)?
        }
    )*) => {$(
        $(#[$about])*
        #[derive(Debug, Default, Deserialize)]
        pub(super) struct $name {
            $($(pub(super) $must: $must_type,)*)?
            $(#[serde(default)] pub(super) $can: $can_type,)*
            $($(#[serde(default)] #[allow(dead_code)] $other: mappings!(@type $($good)?),)*)?
            #[serde(default, rename = "x-*")]
            _extensions: WithoutEffect,
        }
    )*};
}

/// Declares Compose keys that Squall does not support, each with a help line.
macro_rules! refused {
    ($($key:ident: $help:literal,)*) => {$(
        #[derive(Debug, Default)]
        struct $key;

        impl<'de> Deserialize<'de> for $key {
            fn deserialize<D: serde::Deserializer<'de>>(_: D) -> Result<Self, D::Error> {
                Err(serde::de::Error::custom(concat!("this key is not supported\n", $help)))
            }
        }
    )*};
}

refused! {
    ExternalLinks: "define every service in this file",
    VolumesFrom: "list the other service's volumes under `volumes:`",
    CredentialSpec: "it applies only to Windows containers",
    Provider: "every service must be a container",
    PreStop: "handle SIGTERM in the program itself",
    DockerfileInline: "move the content to a Dockerfile next to this file",
    Format: "remove it: values are parsed as in `.env`",
    External: "set `file:` or `content:` instead",
    Ipv6Address: "networks support only IPv4",
}

mappings! {
    File {
        name: Option<String>,
        services: Option<Located<OrderedMap<Located<String>, Service>>>,
        networks: OrderedMap<Located<String>, Network>,
        volumes: OrderedMap<String, Volume>,
        configs: OrderedMap<Located<String>, Content>,
        secrets: OrderedMap<Located<String>, Content>,
        .. version: Irrelevant models
    }

    Service {
        build: Option<Located<Either<String, Build>>>,
        cap_add: Option<Located<Vec<String>>>,
        cap_drop: Option<Located<Vec<String>>>,
        command: Option<Located<CommandWords>>,
        configs: Vec<Located<Either<String, ContentMount>>>,
        container_name: Option<Located<String>>,
        cpus: Option<Cores>,
        depends_on: NamedEntries<Dependency>,
        deploy: Deploy,
        entrypoint: Option<Located<CommandWords>>,
        env_file: SingleOrMany<Located<Either<String, EnvFile>>>,
        environment: NamedEntries<VariableValue>,
        expose: Vec<Located<PortEntries>>,
        extra_hosts: NamedEntries<Address>,
        healthcheck: Option<Located<Healthcheck>>,
        hostname: Option<String>,
        image: Option<Located<String>>,
        init: Option<Located<Truth>>,
        labels: NamedEntries<Option<String>>,
        links: Vec<Located<String>>,
        mem_limit: Option<Size>,
        network_mode: Option<Located<NetworkMode>>,
        networks: NamedEntries<Attachment>,
        ports: Vec<Located<PortEntries>>,
        post_start: Vec<Located<Hook>>,
        profiles: Vec<String>,
        read_only: Option<Located<Truth>>,
        restart: Option<ComposeRestartPolicy>,
        scale: Option<Located<u32>>,
        secrets: Vec<Located<Either<String, ContentMount>>>,
        stdin_open: Option<Truth>,
        stop_grace_period: Option<Time>,
        stop_signal: Option<StopSignal>,
        tmpfs: SingleOrMany<Located<String>>,
        tty: Option<Truth>,
        user: Option<Located<String>>,
        volumes: Vec<Located<ComposeMount>>,
        working_dir: Option<String>,
        // These keys configure the kernel, the Docker daemon or other tools.
        .. blkio_config cgroup cgroup_parent cpu_count cpu_percent cpu_period cpu_quota cpu_rt_period
        cpu_rt_runtime cpu_shares cpuset device_cgroup_rules devices dns dns_opt dns_search domainname gpus group_add
        ipc isolation logging mac_address mem_reservation mem_swappiness memswap_limit oom_kill_disable
        oom_score_adj pid pids_limit privileged runtime security_opt shm_size storage_opt sysctls
        ulimits userns_mode uts
        annotations: Irrelevant attach: Irrelevant develop: Irrelevant label_file: Irrelevant platform: Irrelevant pull_policy: Irrelevant
        external_links: ExternalLinks volumes_from: VolumesFrom credential_spec: CredentialSpec
        provider: Provider pre_stop: PreStop
    }

    Build {
        context: Option<String>,
        dockerfile: Option<String>,
        args: NamedEntries<VariableValue>,
        target: Option<String>,
        .. additional_contexts cache_from cache_to entitlements extra_hosts isolation labels network no_cache platforms
        privileged provenance pull sbom secrets shm_size ssh tags ulimits dockerfile_inline: DockerfileInline
    }

    Dependency {
        condition: Option<DependencyCondition>,
        required: Option<Truth>,
        restart: Option<Truth>,
    }

    /// One entry of `post_start:`.
    Hook(command: CommandWords) {
        environment: NamedEntries<VariableValue>,
        privileged: Option<Truth>,
        user: Option<String>,
        working_dir: Option<String>,
    }

    EnvFile(path: String) {
        required: Option<Truth>,
        .. format: Format
    }

    /// The parts of `deploy:` that apply to a single host.
    Deploy {
        replicas: Option<Located<u32>>,
        resources: Resources,
        restart_policy: Option<RestartPolicy>,
        .. endpoint_mode labels placement rollback_config update_config mode: Mode
    }

    Resources {
        limits: Limits,
        .. reservations: Reservations
    }

    Limits {
        cpus: Option<Cores>,
        memory: Option<Size>,
        .. pids devices
    }

    Reservations { .. cpus memory pids devices generic_resources }

    /// `deploy.restart_policy`. Compose uses the remaining keys only with Swarm.
    RestartPolicy {
        condition: Option<RestartCondition>,
        max_attempts: u32,
        .. delay window
    }

    /// `healthcheck:`. Missing and zero values are inherited from the image.
    Healthcheck {
        disable: Option<Truth>,
        test: Option<Located<HealthcheckTest>>,
        interval: Pause,
        timeout: Pause,
        retries: u32,
        start_period: Pause,
        start_interval: Pause,
    }

    Attachment {
        aliases: Vec<String>,
        ipv4_address: Option<Ipv4Addr>,
        .. driver_opts gw_priority interface_name link_local_ips mac_address priority ipv6_address: Ipv6Address
    }

    /// A service's reference to a config or secret.
    ContentMount(source: String) {
        target: Option<String>,
        .. uid gid mode
    }

    Content {
        file: Option<String>,
        content: Option<String>,
        environment: Option<String>,
        .. name labels driver driver_opts template_driver external: External
    }

    Network {
        ipam: Ipam,
        .. driver_opts labels attachable enable_ipv4 enable_ipv6 external internal name driver: Driver
    }

    Ipam {
        config: Vec<IpamConfig>,
        .. driver options
    }

    IpamConfig {
        subnet: Option<Subnet>,
        .. gateway ip_range aux_addresses
    }

    Volume { .. driver driver_opts external labels name }

    /// The long syntax of a `ports:` entry.
    Port(target: String) {
        published: Option<String>,
        host_ip: Option<std::net::IpAddr>,
        protocol: Option<String>,
        .. mode name app_protocol
    }

    /// The long syntax of a `volumes:` entry.
    LongVolume(r#type: VolumeType, target: String) {
        source: Option<String>,
        bind: Option<Bind>,
        read_only: Option<Truth>,
        .. volume tmpfs image consistency
    }

    Bind {
        create_host_path: Option<Truth>,
        .. propagation selinux recursive
    }
}

/// Declares keyword enums whose first variant is the default.
macro_rules! words {
    ($($name:ident { $first:ident $($word:ident)* })*) => {$(
        #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
        #[serde(rename_all = "kebab-case")]
        pub(super) enum $name { #[default] $first, $($word,)* }
    )*};
}

words! {
    NetworkMode { Bridge Host }
    Mode { Replicated Global }
    RestartCondition { Any OnFailure None }
    Driver { Bridge Overlay Default }
    VolumeType { Volume Bind Tmpfs }
}
