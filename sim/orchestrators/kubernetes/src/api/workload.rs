//! Workloads and their volume claims (apps/v1, batch/v1, core/v1).

use super::pod::META;
use super::{IntOrString, LabelMap, PodTemplateSpec, STATUS};
use crate::fields::FieldHandling::{Irrelevant, Only};
use crate::fields::{FieldHandling, key, keys, types};

const HISTORY: FieldHandling = Irrelevant("old ReplicaSets and revisions are never pruned");
const ALWAYS_BOUND: FieldHandling = Irrelevant("every claim is bound, regardless of size");
const CLAIM: FieldHandling = Irrelevant("it is always a PersistentVolumeClaim");
const NO_METRICS: FieldHandling = Irrelevant("scaling under load is not simulated");
const SELECTED: FieldHandling = Irrelevant("no component selects claims");

types! {
    LabelSelector {
        matchLabels: LabelMap,
        .. "matchExpressions"
    }

    DeploymentSpec {
        replicas: Option<i32>,
        selector: LabelSelector,
        template: PodTemplateSpec,
        strategy: DeploymentStrategy,
        minReadySeconds: Option<i64>,
        progressDeadlineSeconds: Option<i64>,
        revisionHistoryLimit = HISTORY,
        paused = Only(&["false"]),
    }

    DeploymentStrategy {
        r#type: String,
        rollingUpdate: Option<RollingUpdateDeployment>,
    }

    RollingUpdateDeployment {
        maxSurge: Option<IntOrString>,
        maxUnavailable: Option<IntOrString>,
    }

    DaemonSetSpec {
        selector: LabelSelector,
        template: PodTemplateSpec,
        updateStrategy: DeploymentStrategy,
        minReadySeconds: Option<i64>,
        revisionHistoryLimit = HISTORY,
    }

    CronJobSpec {
        schedule: String,
        timeZone: Option<String>,
        concurrencyPolicy: String,
        suspend: bool,
        startingDeadlineSeconds: Option<i64>,
        successfulJobsHistoryLimit: Option<i32>,
        failedJobsHistoryLimit: Option<i32>,
        jobTemplate: JobTemplateSpec,
    }

    JobTemplateSpec {
        metadata = Irrelevant("no component selects Jobs"),
        spec: Option<JobSpec>,
    }

    HorizontalPodAutoscalerSpec {
        scaleTargetRef: CrossVersionObjectReference,
        minReplicas: Option<i32>,
        maxReplicas: i32,
        metrics = NO_METRICS,
        behavior = NO_METRICS,
        targetCPUUtilizationPercentage = NO_METRICS,
    }

    CrossVersionObjectReference {
        apiVersion = Irrelevant("the kind identifies the target"),
        kind: String,
        name: String,
    }

    StatefulSetSpec {
        replicas: Option<i32>,
        selector: LabelSelector,
        template: PodTemplateSpec,
        serviceName: String,
        podManagementPolicy: String,
        updateStrategy: StatefulSetUpdateStrategy,
        volumeClaimTemplates: Vec<ClaimTemplate>,
        persistentVolumeClaimRetentionPolicy = keys(&[
            key("whenDeleted", Irrelevant("StatefulSets are never deleted")),
            key("whenScaled", Only(&["Retain"])),
        ], &[]),
        minReadySeconds: Option<i64>,
        revisionHistoryLimit = HISTORY,
        .. "ordinals"
    }

    StatefulSetUpdateStrategy {
        r#type: String,
        rollingUpdate: RollingUpdateStatefulSetStrategy,
    }

    RollingUpdateStatefulSetStrategy {
        partition: Option<i32>,
        .. "maxUnavailable"
    }

    /// A template for the PersistentVolumeClaim of each StatefulSet pod.
    ClaimTemplate {
        apiVersion = CLAIM,
        kind = CLAIM,
        metadata: ClaimMeta,
        spec = ALWAYS_BOUND,
        status = STATUS,
    }

    ClaimMeta {
        name: String,
        labels = SELECTED,
        annotations = SELECTED,
        creationTimestamp = STATUS,
        .. META, "namespace"
    }

    PersistentVolumeClaimSpec {
        accessModes: Vec<String>,
        resources = ALWAYS_BOUND,
        storageClassName = ALWAYS_BOUND,
        volumeMode = ALWAYS_BOUND,
        volumeName = ALWAYS_BOUND,
        selector = ALWAYS_BOUND,
        .. "dataSource dataSourceRef volumeAttributesClassName"
    }

    JobSpec {
        template: PodTemplateSpec,
        completions: Option<i32>,
        parallelism: Option<i32>,
        backoffLimit: Option<i32>,
        activeDeadlineSeconds: Option<i64>,
        ttlSecondsAfterFinished: Option<i64>,
        completionMode = Only(&["NonIndexed"]),
        suspend = Only(&["false"]),
        manualSelector = Only(&["false"]),
        .. "backoffLimitPerIndex managedBy maxFailedIndexes podFailurePolicy podReplacementPolicy selector",
           "successPolicy"
    }
}
