//! Serde types for a Compose file, using the specification's key names.
//!
//! Each key is supported, ignored, or rejected with a reason. Any other key is
//! reported as unknown.

use std::net::{Ipv4Addr, Ipv6Addr};

use serde::Deserialize;
use squall_yaml::{Either, Located, OrderedMap, SingleOrMany, WithoutEffect};

use super::forms::{CommandWords, HealthcheckTest, NamedEntries, PortEntries, VolumeEntry};
use super::model::{ComposeRestartPolicy, DependencyCondition};
use super::scalars::{
    Address, Boolean, CheckDuration, Cores, FileMode, Limit, NetworkMode, Pull, Size, StopSignal,
    Subnet, Time, VariableValue,
};

/// A key that cannot hide a failure, and is ignored without a note. Other ignored keys are named
/// next to the verdict.
type Irrelevant = serde::de::IgnoredAny;

/// Declares structs for YAML mappings, with required keys in parentheses and optional keys in
/// braces. Keys listed after `..` are accepted but ignored; giving such a key a type restricts its
/// values.
macro_rules! mappings {
    (@type) => { WithoutEffect };
    (@type $type:ident) => { $type };
    ($(
        $(#[$doc:meta])*
        $name:ident $(($($required:ident: $required_type:ty),*))? {
            $($(#[$attribute:meta])* $optional:ident: $optional_type:ty,)*
            $(.. $($ignored:ident $(: $ignored_type:ident)?)*)?
        }
    )*) => {$(
        $(#[$doc])*
        #[derive(Debug, Default, Deserialize)]
        pub(super) struct $name {
            $($(pub(super) $required: $required_type,)*)?
            $(#[serde(default)] $(#[$attribute])* pub(super) $optional: $optional_type,)*
            $($(#[serde(default)] #[allow(dead_code)] $ignored: mappings!(@type $($ignored_type)?),)*)?
            #[serde(default, rename = "x-*")]
            _extensions: WithoutEffect,
        }
    )*};
}

/// A key whose value is not read, because only its presence is reported.
type Present = Option<Located<Irrelevant>>;

/// `external: true`, or the legacy `external: {name: NAME}`.
pub(super) type External = Option<Located<Either<Boolean, ExternalName>>>;

squall_yaml::unsupported! {
    Provider = "every service must be a container";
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
        dns: SingleOrMany<Located<String>>,
        domainname: Option<Located<String>>,
        entrypoint: Option<Located<CommandWords>>,
        env_file: SingleOrMany<Located<Either<String, EnvFile>>>,
        environment: NamedEntries<VariableValue>,
        expose: Vec<Located<PortEntries>>,
        external_links: Vec<Located<String>>,
        extra_hosts: NamedEntries<SingleOrMany<Address>>,
        group_add: Option<Located<Vec<String>>>,
        healthcheck: Option<Located<Healthcheck>>,
        hostname: Option<String>,
        image: Option<Located<String>>,
        init: Option<Located<Boolean>>,
        ipc: Option<Located<String>>,
        label_file: SingleOrMany<Located<String>>,
        labels: NamedEntries<Option<String>>,
        links: Vec<Located<String>>,
        mem_limit: Option<Size>,
        models: Present,
        network_mode: Option<Located<NetworkMode>>,
        networks: NamedEntries<Attachment>,
        pid: Option<Located<String>>,
        pids_limit: Option<Located<Limit>>,
        ports: Vec<Located<PortEntries>>,
        post_start: Vec<Located<Hook>>,
        pre_start: Present,
        pre_stop: Vec<Located<Hook>>,
        privileged: Option<Located<Boolean>>,
        profiles: Vec<String>,
        pull_policy: Option<Pull>,
        read_only: Option<Located<Boolean>>,
        restart: Option<ComposeRestartPolicy>,
        scale: Option<Located<u32>>,
        secrets: Vec<Located<Either<String, ContentMount>>>,
        security_opt: Option<Located<Vec<String>>>,
        shm_size: Option<Located<Size>>,
        stdin_open: Option<Boolean>,
        stop_grace_period: Option<Time>,
        stop_signal: Option<StopSignal>,
        sysctls: NamedEntries<Option<String>>,
        tmpfs: SingleOrMany<Located<String>>,
        tty: Option<Located<Boolean>>,
        ulimits: OrderedMap<Located<String>, Either<Limit, Ulimit>>,
        use_api_socket: Option<Located<Boolean>>,
        user: Option<Located<String>>,
        volumes: Vec<Located<VolumeEntry>>,
        volumes_from: Vec<Located<String>>,
        working_dir: Option<String>,
        #[serde(rename = "x-squall")]
        x_squall: Option<Extension>,
        // These keys configure the kernel, the Docker daemon or other tools.
        .. blkio_config cgroup cgroup_parent cpu_count cpu_percent cpu_period cpu_quota cpu_rt_period
        cpu_rt_runtime cpu_shares cpuset credential_spec device_cgroup_rules devices dns_opt dns_search gpus
        isolation mac_address mem_reservation mem_swappiness memswap_limit oom_kill_disable
        oom_score_adj runtime storage_opt userns_mode uts
        annotations: Irrelevant attach: Irrelevant develop: Irrelevant logging: Irrelevant platform: Irrelevant
        pull_refresh_after: Irrelevant provider: Provider
    }

    /// Squall's settings for a service.
    Extension(r#use: String) {}

    Build {
        context: Option<String>,
        dockerfile: Option<String>,
        dockerfile_inline: Option<String>,
        args: NamedEntries<VariableValue>,
        target: Option<String>,
        .. additional_contexts cache_from entitlements extra_hosts isolation network no_cache no_cache_filter platforms
        privileged pull secrets shm_size ssh ulimits
        cache_to: Irrelevant labels: Irrelevant provenance: Irrelevant sbom: Irrelevant tags: Irrelevant
    }

    Dependency {
        condition: Option<DependencyCondition>,
        required: Option<Boolean>,
        restart: Option<Boolean>,
    }

    /// One entry of `post_start:` or `pre_stop:`.
    Hook(command: CommandWords) {
        environment: NamedEntries<VariableValue>,
        privileged: Option<Boolean>,
        user: Option<String>,
        working_dir: Option<String>,
    }

    EnvFile(path: String) {
        required: Option<Boolean>,
        format: Option<EnvFormat>,
    }

    /// The parts of `deploy:` that apply to a single host.
    Deploy {
        replicas: Option<Located<u32>>,
        resources: Resources,
        restart_policy: Option<RestartPolicy>,
        .. endpoint_mode labels: Irrelevant placement rollback_config update_config mode: Mode
    }

    Resources {
        limits: Limits,
        .. reservations: Reservations
    }

    Limits {
        cpus: Option<Cores>,
        memory: Option<Size>,
        pids: Option<Located<Limit>>,
        .. devices
    }

    Ulimit(soft: Limit, hard: Limit) {}

    Reservations { .. cpus memory pids devices generic_resources }

    /// `deploy.restart_policy`. Compose uses the remaining keys only with Swarm.
    RestartPolicy {
        condition: Option<RestartCondition>,
        max_attempts: u32,
        .. delay window
    }

    /// `healthcheck:`. Missing and zero values are inherited from the image.
    Healthcheck {
        disable: Option<Boolean>,
        test: Option<Located<HealthcheckTest>>,
        interval: CheckDuration,
        timeout: CheckDuration,
        retries: u32,
        start_period: CheckDuration,
        start_interval: CheckDuration,
    }

    Attachment {
        aliases: Vec<String>,
        ipv4_address: Option<Ipv4Addr>,
        ipv6_address: Option<Ipv6Addr>,
        .. driver_opts gw_priority interface_name link_local_ips mac_address priority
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
        external: External,
        .. name labels: Irrelevant driver driver_opts template_driver
    }

    ExternalName {
        name: Option<String>,
    }

    Network {
        ipam: Ipam,
        driver: Option<Located<String>>,
        enable_ipv4: Option<Located<Boolean>>,
        external: External,
        name: Option<String>,
        .. driver_opts labels attachable enable_ipv6 internal
    }

    Ipam {
        config: Vec<IpamConfig>,
        .. driver options
    }

    IpamConfig {
        subnet: Option<Located<Subnet>>,
        .. gateway ip_range aux_addresses
    }

    Volume { .. driver driver_opts external labels name }

    /// The long syntax of a `ports:` entry.
    Port(target: String) {
        published: Option<String>,
        host_ip: Option<String>,
        protocol: Option<String>,
        .. mode name app_protocol
    }

    /// The long syntax of a `volumes:` entry.
    LongVolume(r#type: VolumeType, target: String) {
        source: Option<String>,
        bind: Option<Bind>,
        read_only: Option<Boolean>,
        volume: VolumeOptions,
        tmpfs: Tmpfs,
        .. image consistency
    }

    Tmpfs {
        size: Option<Size>,
        mode: Option<FileMode>,
    }

    VolumeOptions {
        subpath: Option<String>,
        .. labels nocopy
    }

    Bind {
        create_host_path: Option<Boolean>,
        .. propagation selinux recursive
    }
}

impl EnvFile {
    /// Returns the long syntax of a required file in the default format.
    pub(super) fn new(path: String) -> Self {
        Self { path, ..Self::default() }
    }
}

/// Declares keyword enums whose first variant is the default.
macro_rules! keywords {
    ($($name:ident { $first:ident $($word:ident)* })*) => {$(
        #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
        #[serde(rename_all = "kebab-case")]
        pub(super) enum $name { #[default] $first, $($word,)* }
    )*};
}

keywords! {
    EnvFormat { Raw }
    Mode { Replicated Global ReplicatedJob GlobalJob }
    RestartCondition { Any OnFailure None }
    VolumeType { Volume Bind Tmpfs Image }
}
