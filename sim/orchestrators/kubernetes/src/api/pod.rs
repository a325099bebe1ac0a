//! Object metadata (meta/v1) and pods (core/v1).

use super::placement::{Affinity, TopologySpreadConstraint};
use super::{Container, LabelMap, STATUS, Volume};
use crate::fields::FieldHandling::{Ignored, Irrelevant, Only, Supported, Unsupported};
use crate::fields::{FieldHandling, key, keys, types};

pub(super) const USERS: FieldHandling = Ignored(
    "users and privileges are not simulated, except the user, groups and readOnlyRootFilesystem of real programs, and the capabilities that a container with its image drops",
);
pub(super) const NO_PREEMPTION: FieldHandling = Ignored("pods are never preempted");
pub(super) const IMAGES: FieldHandling =
    Irrelevant("images are pulled before the run, with your own credentials");
const NODES: FieldHandling = Irrelevant("all nodes are identical");

/// ObjectMeta fields that are normally set by the cluster.
pub(super) const META: &str = "deletionGracePeriodSeconds deletionTimestamp finalizers generateName generation \
                               managedFields ownerReferences resourceVersion selfLink uid";

types! {
    ObjectMeta {
        name: String,
        namespace: String,
        labels: LabelMap,
        annotations: LabelMap,
        finalizers = Irrelevant("finalizers are not run"),
        creationTimestamp = STATUS,
        deletionTimestamp = STATUS,
        generation = STATUS,
        managedFields = STATUS,
        ownerReferences = STATUS,
        resourceVersion = STATUS,
        selfLink = STATUS,
        uid = STATUS,
        generateName = Unsupported("set `name` instead"),
        .. "deletionGracePeriodSeconds"
    }

    PodTemplateSpec {
        metadata: TemplateMeta,
        spec: Option<PodSpec>,
    }

    TemplateMeta {
        labels: LabelMap,
        annotations: LabelMap,
        name = Irrelevant("pods are named after their owner"),
        namespace = Irrelevant("pods are in their owner's namespace"),
        creationTimestamp = STATUS,
        .. META
    }

    PodSpec {
        containers: Vec<Container>,
        initContainers: Vec<Container>,
        volumes: Vec<Volume>,
        restartPolicy: String,
        terminationGracePeriodSeconds: Option<i64>,
        hostname: Option<String>,
        subdomain: Option<String>,
        nodeName: Option<String>,
        nodeSelector: LabelMap = keys(&[
            key("kubernetes.io/hostname", Supported),
            key("kubernetes.io/os", Supported),
            key("kubernetes.io/arch", NODES),
            key("beta.kubernetes.io/os", Only(&["linux"])),
            key("beta.kubernetes.io/arch", NODES),
        ], &["*"]),
        enableServiceLinks: Option<bool>,
        serviceAccountName: String,
        serviceAccount: String,
        dnsPolicy = Only(&["ClusterFirst"]),
        hostNetwork = Only(&["false"]),
        hostPID = Only(&["false"]),
        hostIPC = Only(&["false"]),
        shareProcessNamespace: bool,
        setHostnameAsFQDN = Only(&["false"]),
        affinity: Affinity,
        topologySpreadConstraints: Vec<TopologySpreadConstraint>,
        tolerations = Irrelevant("no node is tainted"),
        priority = NO_PREEMPTION,
        priorityClassName = NO_PREEMPTION,
        preemptionPolicy = NO_PREEMPTION,
        schedulerName = Ignored("the default scheduler places all pods"),
        runtimeClassName = Irrelevant("there is only one container runtime"),
        os = NODES,
        securityContext = USERS,
        automountServiceAccountToken: Option<bool>,
        imagePullSecrets = IMAGES,
        hostAliases = Unsupported(
            "address the peer through a Service; `type: ExternalName` defines an alias"
        ),
        dnsConfig = Unsupported(
            "remove it: names are resolved as with `dnsPolicy: ClusterFirst`"
        ),
        activeDeadlineSeconds = Unsupported(
            "for a Job, set it in the Job's `spec`; Deployments do not support it"
        ),
        readinessGates = Unsupported("use a readinessProbe instead"),
        hostUsers = USERS,
        .. "ephemeralContainers overhead resourceClaims resources schedulingGates"
    }
}
