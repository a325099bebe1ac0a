//! Configures a test's services: replicas, environment, files and limits.

use std::collections::BTreeMap;
use std::time::Duration;

use squall_compose::{
    ComposeMount, ComposeRestartPolicy, DependencyCondition, HealthcheckSetting, MountSource,
    ServiceDependency, ServiceNetwork,
};
use squall_container::WithOrigin;
use squall_host::Origin;

/// Docker's default grace period between SIGTERM and SIGKILL.
const STOP_GRACE: Duration = Duration::from_secs(10);

/// A builder for a service, returned by [`Test::service`](crate::Test::service) and
/// [`Test::image`](crate::Test::image).
pub struct Service<'a>(pub(crate) &'a mut squall_compose::ComposeService);

impl Service<'_> {
    /// Sets the number of containers, each on its own host. Faults can target them as `NAME-1`,
    /// `NAME-2` and so on. Default: 1.
    pub fn replicas(self, replicas: u32) -> Self {
        self.0.replicas.value = replicas;
        self
    }

    /// Sets an environment variable, for a service added with [`crate::Test::image`].
    pub fn env(self, key: &str, value: &str) -> Self {
        self.0.environment.insert(key.to_owned(), value.to_owned());
        self
    }

    /// Mounts a read-only file, such as `nginx.conf`, for a service added with
    /// [`crate::Test::image`].
    pub fn file(self, path: &str, content: &str) -> Self {
        let mount = ComposeMount {
            source: MountSource::Content(content.to_owned()),
            target: path.to_owned(),
            create: false,
            is_read_only: true,
        };
        self.0.mounts.push(WithOrigin { value: mount, origin: self.0.origin.clone() });
        self
    }

    /// Starts this service after `service` has started, like `depends_on` in Compose.
    pub fn after(self, service: &str) -> Self {
        let dependency = ServiceDependency {
            restart: false,
            service: service.to_owned(),
            condition: DependencyCondition::Started,
            required: true,
        };
        self.0.depends_on.push(WithOrigin { value: dependency, origin: self.0.origin.clone() });
        self
    }

    /// Restarts a container whenever its process exits, like `restart: always` in Compose.
    pub fn restart_always(self) -> Self {
        self.0.restart = ComposeRestartPolicy::Always;
        self
    }

    /// Sets the CPU limit of each container, in cores. Default: no limit.
    pub fn cpus(self, cpus: f64) -> Self {
        self.0.cpu_limit = Some(cpus);
        self
    }
}

/// Returns a service with one replica on the default network.
pub(crate) fn service(name: &str, origin: Origin) -> squall_compose::ComposeService {
    let located = |value| WithOrigin { value, origin: origin.clone() };
    let network = located(ServiceNetwork {
        network: "default".to_owned(),
        aliases: Vec::new(),
        address: None,
    });
    squall_compose::ComposeService {
        name: name.to_owned(),
        config: Default::default(),
        image: None,
        runtime: squall_compose::RuntimeSettings::default(),
        build: None,
        implementation_name: None,
        command: None,
        entrypoint: None,
        environment: BTreeMap::new(),
        labels: BTreeMap::new(),
        ports: Vec::new(),
        post_start: Vec::new(),
        depends_on: Vec::new(),
        healthcheck: HealthcheckSetting::Disabled,
        restart: ComposeRestartPolicy::No,
        networks: vec![network],
        host_network: false,
        network_owner: None,
        extra_addresses: Vec::new(),
        dns_servers: Vec::new(),
        volumes_from: Vec::new(),
        docker_sockets: Vec::new(),
        build_section: None,
        inline_dockerfile: None,
        pre_stop: Vec::new(),
        unsupported: Vec::new(),
        mounts: Vec::new(),
        cpu_limit: None,
        memory_limit_bytes: None,
        replicas: WithOrigin { value: 1, origin: origin.clone() },
        container_name: None,
        hostname: None,
        stop_grace: STOP_GRACE,
        stop_signal: None,
        pull_policy: squall_container::PullPolicy::Never,
        extra_hosts: Vec::new(),
        exposed: Vec::new(),
        working_dir: None,
        user: None,
        read_only: None,
        origin,
    }
}
