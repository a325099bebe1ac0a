//! The supported Kubernetes kinds, and the types that they are deserialized into.
//!
//! Types and fields use the API's names. Fields declared without a type are not deserialized (see
//! [`super::fields`]).

mod container;
mod gateway;
mod network_policy;
mod placement;
mod pod;
mod rbac;
mod scalar;
mod service;
mod volume;
mod workload;

use std::collections::BTreeMap;
use std::sync::Arc;

use squall_host::Diagnostic;
use squall_yaml::YamlNode;

use super::fields::FieldHandling::{Irrelevant, Supported, Unsupported};
use super::fields::{FieldHandling, ObjectFields, types};

pub(super) use container::{
    Container, EnvVarSource, ExecAction, LifecycleHandler, ObjectFieldSelector, Probe,
    ResourceFieldSelector, ResourceRequirements,
};
pub(super) use gateway::{
    GatewayListener, GatewaySpec, HTTPBackendRef, HTTPHeaderFilter, HTTPPathModifier,
    HTTPRequestRedirectFilter, HTTPRouteMatch, HTTPRouteRule, HTTPRouteSpec, HTTPValueMatch,
    ParentReference, ReferenceGrantSpec,
};
pub(super) use network_policy::{NetworkPolicyPeer, NetworkPolicyPort, NetworkPolicySpec};
pub(super) use placement::{
    NodeSelectorRequirement, NodeSelectorTerm, PodAffinity, PodAffinityTerm, PodLabelSelector,
};
use pod::NO_PREEMPTION;
pub(super) use pod::{ObjectMeta, PodSpec, PodTemplateSpec};
use rbac::AggregationRule;
pub(super) use rbac::{RoleRef, RoleRule, Subject};
pub(super) use scalar::{Base64Text, IntOrString};
pub(super) use service::{
    HTTPIngressPath, IngressBackend, IngressSpec, PodDisruptionBudgetSpec, ServicePort, ServiceSpec,
};
pub(super) use volume::{DownwardAPIVolumeFile, KeyToPath, Volume};
pub(super) use workload::{
    CronJobSpec, DaemonSetSpec, DeploymentSpec, DeploymentStrategy, HorizontalPodAutoscalerSpec,
    JobSpec, LabelSelector, PersistentVolumeClaimSpec, StatefulSetSpec,
};

#[derive(Clone, Copy, Debug)]
pub(super) struct ResourceKind {
    /// The value of `kind`.
    pub(super) name: &'static str,
    /// The accepted values of `apiVersion`, separated by commas.
    pub(super) api: &'static str,
    pub(super) description: &'static str,
    /// The kind's fields, other than `apiVersion` and `kind`.
    pub(super) table: ObjectFields,
    /// Deserializes an object after [`super::fields::filter_fields`]. Returns `None` if it reported
    /// an error.
    pub(super) read: fn(&YamlNode, &Arc<str>, &str, &mut Vec<Diagnostic>) -> Option<Typed>,
}

/// A string map with user-defined keys.
pub(super) type LabelMap = BTreeMap<String, String>;

const STATUS: FieldHandling = Irrelevant("set by the cluster");
const CONSTANT: FieldHandling = Irrelevant("the object never changes during a run");
const ROLES: &str = "Controls the access of pods to the API server.";

const RUNTIME: FieldHandling = Irrelevant("there is only one container runtime");

const GATEWAY_API: &str = "gateway.networking.k8s.io/v1, gateway.networking.k8s.io/v1beta1";

const DISK: FieldHandling = Irrelevant("every claim is bound");
const DISKS: &str =
    "Accepted but ignored: every claim is bound, regardless of the available storage.";

/// Declares the supported kinds: their types (with [`types`]), `Typed` and `KINDS`.
macro_rules! kinds {
    ($($kind:ident($api:expr, $description:expr) { $($fields:tt)* })*) => {
        types! { $($kind { metadata: ObjectMeta, $($fields)* })* }

        /// A deserialized object of any supported kind.
        #[derive(Debug)]
        pub(super) enum Typed { $($kind(Box<$kind>),)* }

        impl Typed {
            pub(super) fn metadata(&self) -> &ObjectMeta {
                match self { $(Self::$kind(it) => &it.metadata,)* }
            }
        }

        /// All supported kinds.
        pub(super) const KINDS: &[ResourceKind] = &[$(ResourceKind {
            name: stringify!($kind),
            api: $api,
            description: $description,
            table: $kind::TABLE,
            read: |node, file, subject, problems| {
                squall_yaml::read_strictly(node, file, subject, problems).map(|it| Typed::$kind(Box::new(it)))
            },
        }),*];
    };
}

kinds! {
    Namespace("v1", "Scopes names, as in a real cluster.") {
        spec = Irrelevant("finalizers are not run"),
        status = STATUS,
    }
    Deployment("apps/v1", "Replicated pods, rolled out through ReplicaSets.") {
        spec: Option<DeploymentSpec>,
        status = STATUS,
    }
    StatefulSet("apps/v1", "Pods with stable names and persistent volumes.") {
        spec: Option<StatefulSetSpec>,
        status = STATUS,
    }
    DaemonSet("apps/v1", "One pod on each eligible node.") {
        spec: Option<DaemonSetSpec>,
        status = STATUS,
    }
    Pod("v1", "A single pod without a controller.") {
        spec: Option<PodSpec>,
        status = STATUS,
    }
    Job("batch/v1", "Pods that run to completion.") {
        spec: Option<JobSpec>,
        status = STATUS,
    }
    Service(
        "v1",
        "`ClusterIP`, headless (`clusterIP: None`), `NodePort` and `ExternalName`; a `LoadBalancer` is \
         treated as a `NodePort`."
    ) {
        spec: ServiceSpec,
        status = STATUS,
    }
    ConfigMap("v1", "Usable as environment variables, as files and through the API server.") {
        data: LabelMap,
        immutable = Supported,
        binaryData = Unsupported("only text is supported: use `data`"),
    }
    Lease("coordination.k8s.io/v1", "Usable through the API server.") {
        spec = Supported,
    }
    Secret(
        "v1",
        "Usable as environment variables and as files. `stringData` (text) overrides `data` (base64)."
    ) {
        data: BTreeMap<String, Base64Text>,
        stringData: LabelMap,
        r#type = Irrelevant("all secret types are treated the same"),
        immutable = CONSTANT,
    }
    PersistentVolumeClaim(
        "v1",
        "A volume that outlives its pods. With the access mode `ReadWriteMany`, any number of pods can \
         mount it at once."
    ) {
        spec: PersistentVolumeClaimSpec,
        status = STATUS,
    }
    Ingress(
        "networking.k8s.io/v1",
        "Rules for the single ingress controller, an nginx behind the Service `ingress-nginx-controller` in \
         the namespace `ingress-nginx`. `forward` a port to it."
    ) {
        spec: IngressSpec,
        status = STATUS,
    }
    HTTPRoute(GATEWAY_API, "Rules for the same controller as an Ingress, on the ports of its Gateways.") {
        spec: HTTPRouteSpec,
        status = STATUS,
    }
    Gateway(GATEWAY_API, "Its listeners become ports of the Service `ingress-nginx-controller`.") {
        spec: GatewaySpec,
        status = STATUS,
    }
    GatewayClass(GATEWAY_API, "Accepted but ignored: a single controller serves every Gateway.") {
        spec = Irrelevant("there is only one controller"),
        status = STATUS,
    }
    ReferenceGrant(
        "gateway.networking.k8s.io/v1beta1, gateway.networking.k8s.io/v1",
        "Allows HTTPRoutes in other namespaces to use a Service."
    ) {
        spec: ReferenceGrantSpec,
    }
    NetworkPolicy("networking.k8s.io/v1", "Drops the connections and datagrams that it does not allow.") {
        spec: NetworkPolicySpec,
        status = STATUS,
    }
    PodDisruptionBudget("policy/v1", "Limits how many pods can be evicted.") {
        spec: PodDisruptionBudgetSpec,
        status = STATUS,
    }
    ServiceAccount("v1", ROLES) {
        automountServiceAccountToken: Option<bool>,
        imagePullSecrets = Irrelevant("images are never pulled"),
        secrets = Irrelevant("tokens are not stored in Secrets"),
    }
    Role("rbac.authorization.k8s.io/v1", ROLES) {
        rules: Vec<RoleRule>,
    }
    RoleBinding("rbac.authorization.k8s.io/v1", ROLES) {
        roleRef: RoleRef,
        subjects: Vec<Subject>,
    }
    ClusterRole("rbac.authorization.k8s.io/v1", ROLES) {
        rules: Vec<RoleRule>,
        aggregationRule: Option<AggregationRule>,
    }
    ClusterRoleBinding("rbac.authorization.k8s.io/v1", ROLES) {
        roleRef: RoleRef,
        subjects: Vec<Subject>,
    }
    PersistentVolume("v1", DISKS) {
        spec = DISK,
        status = STATUS,
    }
    StorageClass("storage.k8s.io/v1", DISKS) {
        allowVolumeExpansion = DISK,
        allowedTopologies = DISK,
        mountOptions = DISK,
        parameters = DISK,
        provisioner = DISK,
        reclaimPolicy = DISK,
        volumeBindingMode = DISK,
    }
    HorizontalPodAutoscaler(
        "autoscaling/v2, autoscaling/v1",
        "Keeps the replica count within its limits. Scaling under load is not simulated."
    ) {
        spec: HorizontalPodAutoscalerSpec,
        status = STATUS,
    }
    CronJob("batch/v1", "Starts Jobs on the simulated clock, which begins at `start_time`.") {
        spec: Option<CronJobSpec>,
        status = STATUS,
    }
    PriorityClass("scheduling.k8s.io/v1", "Accepted but ignored: pods are never preempted.") {
        description = Irrelevant("it is only documentation"),
        globalDefault = NO_PREEMPTION,
        preemptionPolicy = NO_PREEMPTION,
        value = NO_PREEMPTION,
    }
    RuntimeClass("node.k8s.io/v1", "Accepted but ignored: there is only one container runtime.") {
        handler = RUNTIME,
        overhead = RUNTIME,
        scheduling = RUNTIME,
    }
}

/// Built-in kinds that are skipped and make runs inconclusive, each with a help line.
#[rustfmt::skip]
pub(super) const UNSUPPORTED_KINDS: &[(&str, &str)] = &[
    ("ReplicaSet", "use a Deployment with the same template, which creates the ReplicaSet"),
    ("ReplicationController", "use a Deployment with the same template"),
    ("Endpoints", "give the Service a selector; for an external service, use `type: ExternalName`"),
    ("EndpointSlice", "give the Service a selector; for an external service, use `type: ExternalName`"),
    ("ResourceQuota", "remove it: quotas are not enforced"),
    ("LimitRange", "set the limits on the containers"),
];
