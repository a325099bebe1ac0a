//! Converts Deployments, StatefulSets, DaemonSets, Jobs, CronJobs and standalone pods.

use std::sync::Arc;

use squall_container::notes::PlanningNotes;

use super::template::{self, PodManifest};
use super::{ConversionContext, cron_jobs, values};
use crate::api::{
    DaemonSetSpec, DeploymentSpec, DeploymentStrategy, JobSpec, LabelSelector, PodTemplateSpec,
    StatefulSetSpec, Typed,
};
use crate::documents::ManifestObject;
use crate::field_path::FieldPath;
use crate::plan::{
    CountOrPercent, DaemonPolicy, JobCompletion, KubePlan, RollingStrategy, RolloutPolicy,
    StatefulPolicy, WorkloadKind, WorkloadPlan,
};
use crate::{HookEvent, names};

/// The default `backoffLimit` (batch/v1 JobSpec).
const BACKOFF_DEFAULT: u32 = 6;
/// The default `maxSurge` and `maxUnavailable` (apps/v1 RollingUpdateDeployment).
const ROLLING_LIMIT_DEFAULT: CountOrPercent = CountOrPercent::Percent(25);
/// The default `progressDeadlineSeconds` (apps/v1 DeploymentSpec).
const PROGRESS_DEFAULT_S: u64 = 600;

/// Converts a workload. Returns `None` if the object is not a workload, or if it reported an error.
pub(super) fn workload(
    object: &ManifestObject,
    context: &ConversionContext<'_>,
    notes: &PlanningNotes,
) -> Option<WorkloadPlan> {
    let (kind, replicas, pods) = pods(object, notes)?;
    let template = template::template(object, &kind, &pods, context);
    // Other checks would report the ports of a container that failed to convert as missing.
    let container_count = pods.spec.as_ref().map(|spec| spec.containers.len());
    let template = template.filter(|it| Some(it.containers.len()) == container_count)?;
    let declared = object.node.get("spec").and_then(|it| it.get("replicas"));
    Some(WorkloadPlan {
        namespace: object.namespace.clone(),
        name: object.name.clone(),
        origin: object.origin(),
        replicas,
        declared_replicas: declared.and_then(|it| it.text()).map(|_| replicas),
        autoscaler: None,
        template: Arc::new(template),
        is_hook: HookEvent::of(&object.node).is_some(),
        kind,
    })
}

/// Returns a workload's kind, replica count and pod template.
pub(super) fn pods<'a>(
    object: &'a ManifestObject,
    notes: &'a PlanningNotes,
) -> Option<(WorkloadKind, u32, PodManifest<'a>)> {
    let field = object.root(notes).key("spec");
    let replicas = field.key("replicas");
    Some(match &object.typed {
        Typed::Deployment(it) => {
            let spec = required(&it.spec, &field)?;
            selector(&spec.selector, &spec.template, &field);
            let kind = WorkloadKind::Deployment(rollout(spec, &field));
            let replicas = values::replicas(spec.replicas, &replicas);
            (kind, replicas, PodManifest::from_template(&spec.template, &field))
        }

        Typed::StatefulSet(it) => {
            let spec = required(&it.spec, &field)?;
            selector(&spec.selector, &spec.template, &field);
            let kind = WorkloadKind::StatefulSet(stateful(spec, &field));
            let replicas = values::replicas(spec.replicas, &replicas);
            (kind, replicas, PodManifest::from_template(&spec.template, &field))
        }

        Typed::Job(it) => {
            let spec = required(&it.spec, &field)?;
            let job = job(spec, &field);
            let replicas = job.desired_pods(0);
            (WorkloadKind::Job(job), replicas, PodManifest::from_template(&spec.template, &field))
        }

        Typed::DaemonSet(it) => {
            let spec = required(&it.spec, &field)?;
            selector(&spec.selector, &spec.template, &field);
            let kind = WorkloadKind::DaemonSet(daemon(spec, &field));
            // See `KubePlan::count_daemon_pods`.
            (kind, 1, PodManifest::from_template(&spec.template, &field))
        }

        // The validation rules report missing fields.
        Typed::CronJob(it) => {
            let spec = it.spec.as_ref()?;
            let template = spec.jobTemplate.spec.as_ref()?;
            let job_field = field.at("jobTemplate.spec");
            let job = job(template, &job_field);
            let kind = WorkloadKind::CronJob(cron_jobs::policy(spec, job, &field)?);
            let replicas = job.desired_pods(0);
            (kind, replicas, PodManifest::from_template(&template.template, &job_field))
        }

        Typed::Pod(it) => {
            let pods = PodManifest {
                labels: &it.metadata.labels,
                annotations: &it.metadata.annotations,
                spec: &it.spec,
                field,
            };
            (WorkloadKind::Pod, 1, pods)
        }
        _ => return None,
    })
}

/// Converts a Deployment's rollout settings.
fn rollout(spec: &DeploymentSpec, field: &FieldPath<'_>) -> RolloutPolicy {
    let rolling = rolling(&spec.strategy, &field.key("strategy"));
    let seconds = |key, value, default| values::seconds(value, default, &field.key(key));
    let min_ready = seconds("minReadySeconds", spec.minReadySeconds, 0);
    let deadline = "progressDeadlineSeconds";
    let progress_deadline = seconds(deadline, spec.progressDeadlineSeconds, PROGRESS_DEFAULT_S);
    if progress_deadline <= min_ready {
        let message = "must be greater than minReadySeconds";
        field.key(deadline).report_error(message);
    }
    RolloutPolicy { rolling, min_ready, progress_deadline }
}

/// Converts a rolling update strategy, or returns `None` for `Recreate`.
fn rolling(strategy: &DeploymentStrategy, field: &FieldPath<'_>) -> Option<RollingStrategy> {
    let limits = rolling_limits(strategy, "Recreate", [ROLLING_LIMIT_DEFAULT; 2], field);
    let field = field.key("rollingUpdate");
    if limits.is_some_and(|it| is_zero(it.max_surge) && is_zero(it.max_unavailable)) {
        field.report_error("maxSurge and maxUnavailable are both 0: no pod could be replaced");
    }
    if strategy.r#type == "Recreate" && strategy.rollingUpdate.is_some() {
        field.report_error("is not allowed with the type Recreate");
    }
    limits
}

fn daemon(spec: &DaemonSetSpec, field: &FieldPath<'_>) -> DaemonPolicy {
    let defaults = [0, 1].map(CountOrPercent::Count);
    let strategy = field.key("updateStrategy");
    let rolling = rolling_limits(&spec.updateStrategy, "OnDelete", defaults, &strategy);
    if rolling.is_some_and(|it| is_zero(it.max_surge) == is_zero(it.max_unavailable)) {
        let message = "exactly one of maxSurge and maxUnavailable must be 0";
        strategy.key("rollingUpdate").report_error(message);
    }
    let min_ready = values::seconds(spec.minReadySeconds, 0, &field.key("minReadySeconds"));
    DaemonPolicy { rolling, min_ready }
}

/// Returns the limits of a `RollingUpdate` strategy, or `None` for any other type. `alternative` is
/// the other valid type.
fn rolling_limits(
    strategy: &DeploymentStrategy,
    alternative: &str,
    [surge_default, unavailable_default]: [CountOrPercent; 2],
    field: &FieldPath<'_>,
) -> Option<RollingStrategy> {
    let kind = strategy.r#type.as_str();
    if !["", "RollingUpdate"].contains(&kind) {
        if kind != alternative {
            let message =
                format!("invalid strategy `{kind}`: expected RollingUpdate or {alternative}");
            field.key("type").report_error(message);
        }
        return None;
    }
    let given = strategy.rollingUpdate.as_ref();
    let field = field.key("rollingUpdate");
    let surge = given.and_then(|it| it.maxSurge.as_ref());
    let unavailable = given.and_then(|it| it.maxUnavailable.as_ref());
    Some(RollingStrategy {
        max_surge: values::amount(surge, surge_default, &field.key("maxSurge")),
        max_unavailable: values::amount(
            unavailable,
            unavailable_default,
            &field.key("maxUnavailable"),
        ),
    })
}

fn is_zero(amount: CountOrPercent) -> bool {
    matches!(amount, CountOrPercent::Count(0) | CountOrPercent::Percent(0))
}

fn stateful(spec: &StatefulSetSpec, field: &FieldPath<'_>) -> StatefulPolicy {
    let second = |written: &str, [first, second]: [&str; 2], path| {
        if ![first, second, ""].contains(&written) {
            let message = format!("invalid value `{written}`: expected {first} or {second}");
            field.at(path).report_error(message);
        }
        written == second
    };
    let orders = ["OrderedReady", "Parallel"];
    let parallel = second(&spec.podManagementPolicy, orders, "podManagementPolicy");
    let update = &spec.updateStrategy;
    let updates = ["RollingUpdate", "OnDelete"];
    let on_delete = second(&update.r#type, updates, "updateStrategy.type");
    let claims = field.each("volumeClaimTemplates", &spec.volumeClaimTemplates);
    let claims = claims.map(|(field, claim)| {
        names::label(&claim.metadata.name, &field.at("metadata.name"));
        claim.metadata.name.clone()
    });
    let claims = claims.collect();
    let partition = field.at("updateStrategy.rollingUpdate.partition");
    let min_ready = field.key("minReadySeconds");
    StatefulPolicy {
        service: spec.serviceName.clone(),
        parallel,
        on_delete,
        partition: values::count(update.rollingUpdate.partition, 0, &partition),
        min_ready: values::seconds(spec.minReadySeconds, 0, &min_ready),
        claims,
    }
}

fn job(spec: &JobSpec, field: &FieldPath<'_>) -> JobCompletion {
    let count = |key, value, default| values::count(value, default, &field.key(key));
    let seconds = |key, value| values::seconds(Some(value), 0, &field.key(key));
    JobCompletion {
        completions: spec.completions.map(|value| count("completions", Some(value), 1)),
        parallelism: values::replicas(spec.parallelism, &field.key("parallelism")),
        backoff_limit: count("backoffLimit", spec.backoffLimit, BACKOFF_DEFAULT),
        active_deadline: spec.activeDeadlineSeconds.map(|it| seconds("activeDeadlineSeconds", it)),
        ttl: spec.ttlSecondsAfterFinished.map(|it| seconds("ttlSecondsAfterFinished", it)),
    }
}

pub(super) fn required<'a, T>(value: &'a Option<T>, field: &FieldPath<'_>) -> Option<&'a T> {
    if value.is_none() {
        field.report_error("is required");
    }
    value.as_ref()
}

/// Checks that the selector matches the template's labels.
fn selector(selector: &LabelSelector, template: &PodTemplateSpec, field: &FieldPath<'_>) {
    let field = field.key("selector");
    if selector.matchLabels.is_empty() {
        field.report_error("is required");
    }
    for (key, value) in &selector.matchLabels {
        let message = match template.metadata.labels.get(key) {
            Some(found) if found == value => continue,
            Some(found) => format!("`{value}` does not match the template's label `{found}`"),
            None => "the template has no such label".to_owned(),
        };
        let field = field.key("matchLabels").key(key);
        let help = "the selector must match `template.metadata.labels`";
        field.report_error_with(message, help);
    }
}

/// Checks that workload names are unique per namespace, because scenarios refer to workloads by
/// name.
pub(super) fn distinct_names(plan: &KubePlan, notes: &PlanningNotes) {
    for (index, workload) in plan.workloads.iter().enumerate() {
        let first = plan.workloads[..index]
            .iter()
            .find(|other| (&other.name, &other.namespace) == (&workload.name, &workload.namespace));
        if let Some(first) = first {
            let message = format!(
                "a workload `{name}` is already defined in the namespace {namespace}, at {location}",
                name = workload.name,
                namespace = workload.namespace,
                location = first.origin
            );
            let help = "give each workload a unique name, even across kinds";
            notes.report_error(&workload.origin, message, help);
        }
    }
}
