//! The validated form of the manifests, with all files read, programs loaded and references
//! resolved.
//!
//! Out of scope: state that changes at run time.

mod api_server;
mod claims;
pub(crate) mod network_policy;
mod placement;
mod versions;

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;

use squall_container::ContainerImplementation;
use squall_container::hosts::SharedDirectory;
use squall_host::launch::{ImageFiles, MountedFile, ProgramLoader, ServiceTopology, SourceFile};
use squall_host::{Diagnostic, Origin};
use squall_record::ContainerInfo;

use super::hooks::InstallStep;
use super::schedule::CronSchedule;
use super::source::SourceObject;

pub use super::convert::{plan, plan_versions};
pub use api_server::{AccessBinding, AccessRequest, ApiPlan, ServiceAccountName};
pub(crate) use claims::claim_volume;
pub use network_policy::NetworkPolicies;
pub use placement::PodPlacement;
pub(super) use placement::{AffinityTerm, ResourceRequests, SpreadConstraint};
pub use versions::link_versions;

/// Returns true if `labels` match `selector`.
pub(super) fn selects(
    selector: &BTreeMap<String, String>,
    labels: &BTreeMap<String, String>,
) -> bool {
    let mut wanted = selector.iter();
    wanted.all(|(key, value)| labels.get(key) == Some(value))
}

#[derive(Clone, Debug, Default)]
pub struct KubePlan {
    /// The workloads, in the order of the manifests.
    pub workloads: Vec<Arc<WorkloadPlan>>,
    /// Services, with their cluster IPs assigned.
    pub services: Vec<Arc<KubeService>>,
    pub budgets: Vec<DisruptionBudget>,
    pub network_policies: NetworkPolicies,
    pub api: ApiPlan,
    /// Whether the simulated API server runs. Only real programs use it.
    pub has_api_server: bool,
    /// The objects to apply when running on a real cluster.
    pub objects: Vec<Arc<SourceObject>>,
    /// All objects as they were read, including the hooks of other commands and what is not simulated.
    pub documents: Arc<[serde_json::Value]>,
    /// How the objects of Helm releases with hooks are created. All other objects exist before the first step.
    pub install_steps: Vec<InstallStep>,
    /// Fields that are accepted but ignored in simulation.
    pub ignored: Vec<(String, Origin)>,
    pub warnings: Vec<Diagnostic>,
    /// Differences from the real system that make a simulated run inconclusive.
    pub unsupported: Vec<Diagnostic>,
    /// The implementation of each container, in manifest order.
    pub container_info: Vec<ContainerInfo>,
}

impl KubePlan {
    /// Returns true if a pod that is meant to keep running has no controller, so that nothing replaces it.
    pub fn has_standalone_pod(&self) -> bool {
        let mut pods = self.workloads.iter().filter(|it| matches!(it.kind, WorkloadKind::Pod));
        pods.any(|it| it.template.restart == PodRestartPolicy::Always)
    }

    /// Sets the replica count of each DaemonSet for a cluster with these nodes.
    pub fn count_daemon_pods(&mut self, nodes: &[String]) {
        for workload in &mut self.workloads {
            if matches!(workload.kind, WorkloadKind::DaemonSet(_)) {
                let eligible =
                    nodes.iter().filter(|node| workload.template.fits_node(node)).count();
                Arc::make_mut(workload).replicas = eligible as u32;
            }
        }
    }
}

/// A Deployment, StatefulSet, DaemonSet, Job, CronJob or standalone pod.
#[derive(Clone, Debug)]
pub struct WorkloadPlan {
    /// The workload's kind and kind-specific settings.
    pub kind: WorkloadKind,
    pub namespace: String,
    pub name: String,
    pub origin: Origin,
    pub replicas: u32,
    /// The manifest's `replicas`, which an update sets even if it is outside the limits of an autoscaler.
    pub declared_replicas: Option<u32>,
    /// The limits of the workload's HorizontalPodAutoscaler, if it has one.
    pub autoscaler: Option<ReplicaLimits>,
    pub template: Arc<PodTemplate>,
    /// Whether it is a Helm hook, which each upgrade creates again.
    pub is_hook: bool,
}

impl WorkloadPlan {
    /// Returns true for the generated ingress controller, which is not in the user's manifests.
    pub fn is_generated(&self) -> bool {
        &*self.origin.file == super::ingress::FILE
    }

    /// Returns true if `kubectl rollout restart` replaces its pods.
    pub fn is_restartable(&self) -> bool {
        match &self.kind {
            WorkloadKind::Deployment(_) => true,
            WorkloadKind::StatefulSet(set) => !set.on_delete,
            WorkloadKind::DaemonSet(set) => set.rolling.is_some(),
            WorkloadKind::Job(_) | WorkloadKind::CronJob(_) | WorkloadKind::Pod => false,
        }
    }

    /// Returns true if `other` is another version of this workload.
    pub fn has_name_of(&self, other: &Self) -> bool {
        self.namespace == other.namespace && self.name == other.name
    }

    /// Returns true if a rollout must add a pod before it removes one, and each pod may need its own node.
    pub fn needs_spare_node(&self) -> bool {
        let WorkloadKind::Deployment(RolloutPolicy { rolling: Some(limits), .. }) = self.kind
        else {
            return false;
        };
        limits.max_unavailable.to_count(self.replicas, false) == 0
            && !self.template.placement.anti_affinity.is_empty()
    }

    /// Parses the ordinal from the name of a StatefulSet pod.
    pub(super) fn ordinal(&self, pod: &str) -> Option<u32> {
        let is_numbered = matches!(self.kind, WorkloadKind::StatefulSet(_));
        let number = pod.strip_prefix(&self.name).filter(|_| is_numbered)?;
        number.strip_prefix('-')?.parse().ok()
    }
}

#[derive(Clone, Debug)]
pub enum WorkloadKind {
    /// A Deployment, which manages pods through ReplicaSets.
    Deployment(RolloutPolicy),
    /// A StatefulSet, whose pods have stable names and volumes.
    StatefulSet(StatefulPolicy),
    DaemonSet(DaemonPolicy),
    Job(JobCompletion),
    CronJob(CronPolicy),
    Pod,
}

impl WorkloadKind {
    /// Returns the index by which scenarios refer to the first pod: 0 for a StatefulSet (its
    /// ordinal), otherwise 1.
    pub fn first_number(&self) -> u32 {
        match self {
            Self::StatefulSet(_) => 0,
            _ => 1,
        }
    }

    /// Returns the value of `kind` in the manifest.
    pub fn name(&self) -> &'static str {
        match self {
            Self::Deployment(_) => "Deployment",
            Self::StatefulSet(_) => "StatefulSet",
            Self::DaemonSet(_) => "DaemonSet",
            Self::Job(_) => "Job",
            Self::CronJob(_) => "CronJob",
            Self::Pod => "Pod",
        }
    }

    /// Returns true if `kubectl scale` accepts this kind.
    pub fn is_scalable(&self) -> bool {
        matches!(self, Self::Deployment(_) | Self::StatefulSet(_))
    }

    /// Returns true if the pods run to completion.
    pub fn is_job(&self) -> bool {
        matches!(self, Self::Job(_) | Self::CronJob(_))
    }
}

/// The `minReplicas` and `maxReplicas` of a HorizontalPodAutoscaler.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReplicaLimits {
    pub(crate) min: u32,
    pub(crate) max: u32,
}

impl ReplicaLimits {
    /// Clamps a replica count. A count of 0 disables the autoscaler.
    pub(crate) fn apply(self, replicas: u32) -> u32 {
        if replicas == 0 { 0 } else { replicas.clamp(self.min, self.max) }
    }
}

/// How a DaemonSet replaces its pods (apps/v1 DaemonSetSpec).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DaemonPolicy {
    /// Rolling update limits, or `None` for the OnDelete strategy.
    pub rolling: Option<RollingStrategy>,
    pub min_ready: Duration,
}

/// When a CronJob starts its Jobs (batch/v1 CronJobSpec).
#[derive(Clone, Debug)]
pub struct CronPolicy {
    pub(crate) schedule: CronSchedule,
    /// The Unix time at which the run starts.
    pub start_s: u64,
    pub(crate) concurrency: CronConcurrency,
    pub(crate) is_suspended: bool,
    pub(crate) starting_deadline: Option<Duration>,
    /// The number of completed Jobs, and of failed Jobs, whose pods are retained.
    pub(crate) successful_history: u32,
    pub(crate) failed_history: u32,
    pub(crate) job: JobCompletion,
}

/// A CronJob's `concurrencyPolicy`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CronConcurrency {
    Allow,
    Forbid,
    Replace,
}

/// How a Deployment replaces its pods (apps/v1 DeploymentSpec).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RolloutPolicy {
    /// Rolling update limits, or `None` for the Recreate strategy.
    pub rolling: Option<RollingStrategy>,
    /// `minReadySeconds`: how long a pod must be ready to count as available.
    pub min_ready: Duration,
    /// `progressDeadlineSeconds`: time without progress after which a rollout fails.
    pub progress_deadline: Duration,
}

/// A Deployment's `strategy.rollingUpdate`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RollingStrategy {
    /// Maximum number of pods above the desired count.
    pub max_surge: CountOrPercent,
    /// Maximum number of unavailable pods.
    pub max_unavailable: CountOrPercent,
}

/// An absolute count or a percentage.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CountOrPercent {
    Count(u32),
    Percent(u32),
}

/// How a StatefulSet manages its pods (apps/v1 StatefulSetSpec).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StatefulPolicy {
    /// The headless Service that provides the pods' DNS names.
    pub service: String,
    /// `podManagementPolicy: Parallel`: pods do not wait for each other.
    pub parallel: bool,
    /// `updateStrategy: OnDelete`: a new template applies only to pods that are deleted manually.
    pub on_delete: bool,
    /// `updateStrategy.rollingUpdate.partition`: pods below this ordinal keep the old template.
    pub partition: u32,
    pub min_ready: Duration,
    /// `volumeClaimTemplates`: names of volumes that outlive their pods.
    pub claims: Vec<String>,
}

/// The completion and failure criteria of a Job (batch/v1 JobSpec).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct JobCompletion {
    /// Number of pods that must succeed. If `None`, the Job is a work queue: it creates no pods
    /// after the first success, and completes when all have exited.
    pub completions: Option<u32>,
    pub parallelism: u32,
    /// Number of pod failures after which the Job fails.
    pub backoff_limit: u32,
    pub active_deadline: Option<Duration>,
    /// The time after the end of the Job at which its pods are deleted.
    pub ttl: Option<Duration>,
}

impl JobCompletion {
    /// Returns the number of active pods up to which the controller creates new ones.
    pub(crate) fn desired_pods(self, succeeded: u32) -> u32 {
        match self.completions {
            Some(completions) => self.parallelism.min(completions.saturating_sub(succeeded)),
            None if succeeded == 0 => self.parallelism,
            None => 0,
        }
    }
}

/// A pod template (core/v1 PodTemplateSpec).
#[derive(Clone, Debug)]
pub struct PodTemplate {
    /// The template in the manifest. `apply` replaces the pods if, and only if, this changes. It is a list, whose
    /// further items are the generated objects that the pods use.
    pub source: Arc<serde_json::Value>,
    pub labels: BTreeMap<String, String>,
    /// Annotations, for the downward API.
    pub annotations: BTreeMap<String, String>,
    /// Init containers. They run sequentially to completion before the main containers start.
    pub init: Vec<PodContainer>,
    /// The main containers (at least one). They run concurrently in one network namespace.
    pub containers: Vec<PodContainer>,
    pub service_account: String,
    /// The restart policy for the pod's containers.
    pub restart: PodRestartPolicy,
    /// The termination grace period before SIGKILL, including the preStop hook.
    pub grace: Duration,
    /// `hostname`: overrides the pod name as the host name.
    pub hostname: Option<String>,
    /// `subdomain`: the headless Service under which the pod has its own DNS name.
    pub subdomain: Option<String>,
    /// The node required by `nodeName` or by a `nodeSelector` on `kubernetes.io/hostname`.
    pub node: Option<String>,
    /// Additional scheduling constraints.
    pub placement: PodPlacement,
    /// PersistentVolumeClaim names, keyed by volume name. Excludes `ReadWriteMany` claims and a
    /// StatefulSet's `claims`.
    pub claims: BTreeMap<String, String>,
    /// The kinds and names of the objects in its namespace without which a pod does not start.
    pub required_objects: BTreeSet<(&'static str, String)>,
}

impl PodTemplate {
    /// Returns the init containers, then the main containers.
    pub fn all_containers(&self) -> impl Iterator<Item = &PodContainer> {
        self.init.iter().chain(&self.containers)
    }

    /// Returns the main containers, then the sidecars.
    pub(super) fn concurrent_containers(&self) -> impl Iterator<Item = &PodContainer> {
        self.containers.iter().chain(self.init.iter().filter(|init| init.sidecar))
    }

    /// Resolves a Service's target port. A named port is looked up in the main containers and
    /// sidecars.
    pub(super) fn port(&self, target: &TargetPort) -> Option<u16> {
        let name = match target {
            TargetPort::Number(port) => return Some(*port),
            TargetPort::Name(name) => name,
        };
        let mut ports = self.concurrent_containers().flat_map(|it| &it.ports);
        let found = ports.find(|(known, _)| known.as_ref() == Some(name));
        found.map(|(_, port)| *port)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PodRestartPolicy {
    Always,
    OnFailure,
    Never,
}

#[derive(Clone, Debug)]
pub struct PodContainer {
    pub name: String,
    pub origin: Origin,
    pub image: String,
    pub implementation: ContainerImplementation,
    /// The emulator of the container's program, whether or not it is used.
    pub emulator: Option<&'static str>,
    /// Whether this is a job or an init container whose command is skipped.
    pub is_skipped_job: bool,
    /// The program's arguments, before `$(VAR)` expansion.
    pub args: Vec<String>,
    /// The command line from the manifest, with scripts inlined.
    pub command: String,
    /// Whether the image's entrypoint script renders nginx configuration templates.
    pub renders_templates: bool,
    /// Service discovery variables, then the manifest's variables in order. A later entry overrides
    /// an earlier one of the same name, and values may reference earlier entries as `$(VAR)`.
    pub env: Vec<(String, EnvValue)>,
    /// Files from the image, ConfigMaps, Secrets and the downward API, keyed by path in the
    /// container.
    pub files: BTreeMap<String, FileValue>,
    /// Directories whose image contents are hidden by a mount.
    pub covered: Vec<String>,
    /// Volume names and their mount points.
    pub mounts: Vec<PodMount>,
    /// `ports[].name` and `containerPort`.
    pub ports: Vec<(Option<String>, u16)>,
    /// CPU limit in cores, from `resources.limits.cpu`.
    pub cpu_limit: Option<f64>,
    /// Memory limit, from `resources.limits.memory`. Enforced only for real programs.
    pub memory_limit_bytes: Option<u64>,
    /// The startup probe. Readiness and liveness probes do not run until it succeeds.
    pub startup: Option<ContainerProbe>,
    pub readiness: Option<ContainerProbe>,
    pub liveness: Option<ContainerProbe>,
    /// The hook that runs before SIGTERM.
    pub pre_stop: Option<LifecycleHook>,
    /// The hook that runs concurrently with startup. The container is not Running until it
    /// completes.
    pub post_start: Option<LifecycleHook>,
    /// Whether this is an init container with `restartPolicy: Always`, which keeps running with the
    /// main containers.
    pub sidecar: bool,
    /// Parses the program's arguments and configuration.
    pub load: ProgramLoader,
    /// See [`ProcessSpec::settings`](squall_host::ProcessSpec::settings).
    pub settings: Option<SourceFile>,
    pub access: PodContainerAccess,
    /// Image settings, if the container runs from its real image.
    pub deployed: Option<DeployedContainer>,
    /// See [`ProcessSpec::topology`](squall_host::ProcessSpec::topology).
    pub topology: Arc<ServiceTopology>,
}

impl PodContainer {
    /// Returns the checks of the startup, readiness and liveness probes.
    pub(super) fn probe_checks(&self) -> impl Iterator<Item = &ProbeCheck> {
        let probes = [&self.startup, &self.readiness, &self.liveness];
        probes.into_iter().flatten().map(|probe| &probe.check)
    }

    /// Returns the commands of the exec probes and hooks.
    pub fn exec_commands(&self) -> impl Iterator<Item = &Vec<String>> {
        let hooks = self.pre_stop.iter().chain(&self.post_start).filter_map(|hook| match hook {
            LifecycleHook::Run(check) => Some(check),
            LifecycleHook::Sleep(_) => None,
        });
        self.probe_checks().chain(hooks).filter_map(|check| match check {
            ProbeCheck::Exec(command) => Some(command),
            _ => None,
        })
    }
}

/// A container's user, credentials, read-only paths and runtime settings. Enforced only for real
/// programs.
#[derive(Clone, Debug, Default)]
pub struct PodContainerAccess {
    pub(super) user: Option<String>,
    pub(super) has_read_only_root: bool,
    pub(super) read_only_mounts: Vec<String>,
    pub(super) writable_volumes: Vec<String>,
    pub(super) executable_mounts: Vec<String>,
    pub(super) container: squall_host::container::ContainerSettings,
    /// The service account whose token is mounted, if any.
    pub(super) mounted_account: Option<ServiceAccountName>,
}

/// The startup settings that a container takes from its real image rather than from the manifest.
#[derive(Clone, Debug)]
pub struct DeployedContainer {
    pub files: Arc<ImageFiles>,
    pub working_dir: String,
    pub(super) user: Option<String>,
    pub(super) stop_signal: Option<String>,
    /// Directories that persist across container restarts within the pod.
    pub(super) volumes: Vec<String>,
}

/// The value of an environment variable.
#[derive(Clone, Debug)]
pub enum EnvValue {
    /// A value before `$(VAR)` expansion.
    Text(String),
    /// A value from a ConfigMap or Secret, which is not expanded.
    Literal(String),
    Field(PodField),
}

impl EnvValue {
    /// Returns the text before expansion, or `None` if the value depends on the pod.
    pub fn text(&self) -> Option<&str> {
        match self {
            Self::Text(text) | Self::Literal(text) => Some(text),
            Self::Field(_) => None,
        }
    }
}

#[derive(Clone, Debug)]
pub enum FileValue {
    Text(MountedFile),
    Field(PodField),
}

/// A pod field exposed through the downward API (core/v1 ObjectFieldSelector).
#[derive(Clone, Debug)]
pub struct PodField {
    pub(super) read: fn(&PodIdentity, &str) -> String,
    /// The key of the selected label or annotation.
    pub(super) key: String,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PodMount {
    pub volume: String,
    pub directory: String,
    /// The mounted directory's relative path within the volume. Empty for the whole volume.
    pub sub_path: String,
    /// The backing directory, if other pods can mount the volume concurrently.
    pub shared: Option<SharedDirectory>,
}

/// A check that the kubelet runs periodically on a container (core/v1 Probe).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ContainerProbe {
    pub check: ProbeCheck,
    pub initial_delay: Duration,
    pub period: Duration,
    pub timeout: Duration,
    /// `successThreshold`
    pub successes: u32,
    /// `failureThreshold`
    pub failures: u32,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ProbeCheck {
    Http {
        port: u16,
        path: String,
        headers: Vec<(String, String)>,
        /// Whether the request uses TLS. The certificate is not verified.
        is_https: bool,
    },
    /// Succeeds if a TCP connection can be established.
    Tcp {
        port: u16,
    },
    Exec(Vec<String>),
    /// Succeeds if the gRPC health check returns SERVING.
    Grpc {
        port: u16,
        service: String,
    },
}

/// A postStart or preStop hook (core/v1 LifecycleHandler).
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LifecycleHook {
    /// Runs a command in the container, or sends a request to it.
    Run(ProbeCheck),
    Sleep(Duration),
}

/// A service (core/v1 Service).
#[derive(Clone, Debug)]
pub struct KubeService {
    pub namespace: String,
    pub name: String,
    pub origin: Origin,
    pub labels: BTreeMap<String, String>,
    pub address: ServiceAddress,
    /// The pod selector. An empty selector matches no pods.
    pub selector: BTreeMap<String, String>,
    pub ports: Vec<PortPlan>,
    /// `publishNotReadyAddresses`: DNS also returns pods that are not ready.
    pub publish_not_ready: bool,
}

impl KubeService {
    pub(super) fn full_name(&self) -> String {
        format!("{}.{}.svc.cluster.local", self.name, self.namespace)
    }

    /// Returns true if the Service selects a pod with this namespace and these labels.
    pub fn selects_pod(&self, namespace: &str, labels: &BTreeMap<String, String>) -> bool {
        self.namespace == namespace && !self.selector.is_empty() && selects(&self.selector, labels)
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ServiceAddress {
    Virtual(Ipv4Addr),
    /// `clusterIP: None`: the name resolves to pod addresses.
    Headless,
    /// `ExternalName`: an alias for another DNS name.
    External(String),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PortPlan {
    pub name: Option<String>,
    pub port: u16,
    /// The target port on the pods, by number or container port name.
    pub target: TargetPort,
    pub node_port: Option<u16>,
    pub udp: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TargetPort {
    Number(u16),
    Name(String),
}

/// A PodDisruptionBudget (policy/v1).
#[derive(Clone, Debug)]
pub struct DisruptionBudget {
    pub namespace: String,
    pub name: String,
    /// Selects the pods that the budget covers.
    pub selector: BTreeMap<String, String>,
    pub limit: DisruptionLimit,
    /// `unhealthyPodEvictionPolicy: AlwaysAllow`
    pub always_evicts_unready: bool,
}

impl DisruptionBudget {
    /// Returns true if the budget covers a pod with this namespace and these labels.
    pub fn selects_pod(&self, namespace: &str, labels: &BTreeMap<String, String>) -> bool {
        self.namespace == namespace && selects(&self.selector, labels)
    }
}

/// The `minAvailable` or `maxUnavailable` of a PodDisruptionBudget.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DisruptionLimit {
    Available(CountOrPercent),
    Unavailable(CountOrPercent),
}

/// The pod metadata needed to start its containers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PodIdentity {
    pub name: String,
    pub namespace: String,
    pub uid: String,
    /// The result of `gethostname(2)` in the pod.
    pub hostname: String,
    /// The name of the governing Service, which qualifies the host name.
    pub subdomain: Option<String>,
    pub address: Ipv4Addr,
    pub node: String,
    pub node_address: Ipv4Addr,
    /// The pod's labels, including those added by its controller.
    pub labels: BTreeMap<String, String>,
    pub annotations: BTreeMap<String, String>,
}
