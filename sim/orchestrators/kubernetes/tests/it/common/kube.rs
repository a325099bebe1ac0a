//! Builders for small Kubernetes plans.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;

use squall_host::{Origin, Program, ProgramInfo};
use squall_kubernetes::plan::{
    ContainerProbe, CountOrPercent, JobCompletion, KubePlan, KubeService, PodContainer,
    PodPlacement, PodRestartPolicy, PodTemplate, PortPlan, ProbeCheck, RollingStrategy,
    RolloutPolicy, ServiceAddress, StatefulPolicy, TargetPort, WorkloadKind, WorkloadPlan,
};
use squall_kubernetes::{ClusterParameters, Kube};

use crate::common::hosts::Fake;

pub(crate) fn secs(seconds: u64) -> Duration {
    Duration::from_secs(seconds)
}

pub(crate) async fn sleep_ms(ms: u64) {
    tokio::time::sleep(Duration::from_millis(ms)).await;
}

/// Returns cluster parameters without jitter, kubelet relist delay or pod cleanup delay.
pub(crate) fn exact_timing() -> ClusterParameters {
    ClusterParameters {
        spread_percent: 0,
        relist: Duration::ZERO,
        cleanup: Duration::ZERO,
        ..ClusterParameters::default()
    }
}

pub(crate) fn container(name: &str) -> PodContainer {
    PodContainer {
        name: name.to_owned(),
        origin: Origin::new("app.yaml", 1),
        image: "app:1".to_owned(),
        implementation: squall_container::ContainerImplementation::from_name("app"),
        emulator: None,
        is_skipped_job: false,
        args: Vec::new(),
        command: String::new(),
        renders_templates: true,
        env: Vec::new(),
        files: BTreeMap::new(),
        covered: Vec::new(),
        mounts: Vec::new(),
        ports: vec![(Some("http".to_owned()), 8000)],
        cpu_limit: None,
        memory_limit_bytes: None,
        startup: None,
        readiness: None,
        liveness: None,
        pre_stop: None,
        post_start: None,
        sidecar: false,
        load: (|_: &squall_host::ProcessSpec| {
            let run = |_, _| std::future::pending::<Result<(), std::io::Error>>();
            Ok(Program::new(ProgramInfo::default(), run))
        })
        .into(),
        settings: None,
        topology: Default::default(),
        access: Default::default(),
        deployed: None,
    }
}

/// Returns a probe that runs `command` every second.
pub(crate) fn probe(command: &str, failures: u32) -> ContainerProbe {
    ContainerProbe {
        check: ProbeCheck::Exec(vec![command.to_owned()]),
        initial_delay: Duration::ZERO,
        period: secs(1),
        timeout: Duration::from_millis(500),
        successes: 1,
        failures,
    }
}

/// Returns a single-container pod template whose `app` label has the given value.
pub(crate) fn template(app: &str) -> PodTemplate {
    PodTemplate {
        source: Arc::new("app:1".into()),
        labels: BTreeMap::from([("app".to_owned(), app.to_owned())]),
        annotations: BTreeMap::new(),
        init: Vec::new(),
        containers: vec![container(app)],
        service_account: "default".to_owned(),
        restart: PodRestartPolicy::Always,
        grace: secs(30),
        hostname: None,
        subdomain: None,
        node: None,
        placement: PodPlacement::default(),
        claims: BTreeMap::new(),
        required_objects: Default::default(),
    }
}

/// Like [`template`], with the readiness probe `ready`, which has this failure threshold.
pub(crate) fn probed_template(app: &str, failures: u32) -> PodTemplate {
    let mut pod = template(app);
    pod.containers[0].readiness = Some(probe("ready", failures));
    pod
}

pub(crate) fn workload(
    kind: WorkloadKind,
    name: &str,
    replicas: u32,
    template: PodTemplate,
) -> WorkloadPlan {
    WorkloadPlan {
        kind,
        namespace: "demo".to_owned(),
        name: name.to_owned(),
        origin: Origin::new("app.yaml", 1),
        replicas,
        declared_replicas: Some(replicas),
        autoscaler: None,
        is_hook: false,
        template: Arc::new(template),
    }
}

/// Deploys a version of a workload that has another image.
pub(crate) async fn set_image(kube: &Kube, workload: &WorkloadPlan, image: &str) {
    let mut workload = workload.clone();
    let template = Arc::make_mut(&mut workload.template);
    template.source = Arc::new(image.into());
    template.containers[0].image = image.to_owned();

    let name = workload.name.clone();
    kube.apply(&plan(vec![workload], Vec::new()), &[name]).await.unwrap();
}

pub(crate) fn rollout(surge: u32, unavailable: u32) -> WorkloadKind {
    WorkloadKind::Deployment(RolloutPolicy {
        rolling: Some(RollingStrategy {
            max_surge: CountOrPercent::Count(surge),
            max_unavailable: CountOrPercent::Count(unavailable),
        }),
        min_ready: Duration::ZERO,
        progress_deadline: secs(600),
    })
}

pub(crate) fn deployment(name: &str, replicas: u32, template: PodTemplate) -> WorkloadPlan {
    workload(rollout(1, 0), name, replicas, template)
}

pub(crate) fn stateful() -> StatefulPolicy {
    StatefulPolicy {
        service: "peers".to_owned(),
        parallel: false,
        on_delete: false,
        partition: 0,
        min_ready: Duration::ZERO,
        claims: Vec::new(),
    }
}

pub(crate) fn job(completions: u32, parallelism: u32, backoff_limit: u32) -> WorkloadKind {
    WorkloadKind::Job(JobCompletion {
        completions: Some(completions),
        parallelism,
        backoff_limit,
        active_deadline: None,
        ttl: None,
    })
}

pub(crate) fn service(name: &str, app: &str, address: ServiceAddress) -> KubeService {
    KubeService {
        namespace: "demo".to_owned(),
        name: name.to_owned(),
        origin: Origin::new("app.yaml", 1),
        labels: BTreeMap::new(),
        address,
        selector: BTreeMap::from([("app".to_owned(), app.to_owned())]),
        ports: vec![PortPlan {
            name: None,
            port: 80,
            target: TargetPort::Name("http".to_owned()),
            node_port: None,
            udp: false,
        }],
        publish_not_ready: false,
    }
}

pub(crate) const VIRTUAL: ServiceAddress = ServiceAddress::Virtual(Ipv4Addr::new(10, 43, 0, 10));

pub(crate) fn plan(workloads: Vec<WorkloadPlan>, services: Vec<KubeService>) -> KubePlan {
    KubePlan {
        workloads: workloads.into_iter().map(Arc::new).collect(),
        services: services.into_iter().map(Arc::new).collect(),
        ..KubePlan::default()
    }
}

/// Returns a plan with the Deployment `web` and its Service at [`VIRTUAL`].
pub(crate) fn web_plan(replicas: u32, pod: PodTemplate) -> KubePlan {
    plan(vec![deployment("web", replicas, pod)], vec![service("web", "web", VIRTUAL)])
}

/// Creates a cluster whose processes exit 100 ms after SIGTERM.
pub(crate) fn cluster(plan: KubePlan) -> (Kube, Arc<Fake>) {
    let fake = Fake::new();
    fake.exit_on_sigterm("*", 100, 0);
    (Kube::new(plan, fake.clone(), exact_timing(), 1), fake)
}

/// Creates a cluster and waits until all workloads are ready.
pub(crate) async fn up(plan: KubePlan) -> (Kube, Arc<Fake>) {
    let (kube, fake) = cluster(plan);
    kube.up(secs(300)).await.unwrap();
    (kube, fake)
}

/// Returns the names of the ready pods.
pub(crate) fn ready(kube: &Kube) -> Vec<String> {
    let pods = kube.pods().into_iter().filter(|pod| pod.ready);
    pods.map(|pod| pod.name).collect()
}

/// Returns `NAME STATUS` for each pod, as in `kubectl get pods`.
pub(crate) fn pod_statuses(kube: &Kube) -> Vec<String> {
    let pods = kube.pods().into_iter();
    pods.map(|pod| format!("{} {}", pod.name, pod.status)).collect()
}

pub(crate) fn strip_timestamps(history: &[String]) -> Vec<&str> {
    let lines = history.iter().map(|line| line.split_once(' ').unwrap().1);
    lines.collect()
}

/// Returns the time of each line, in milliseconds.
pub(crate) fn timestamps(history: &[String]) -> Vec<u64> {
    history.iter().map(|line| line.split(' ').next().unwrap().parse().unwrap()).collect()
}
