//! Implements clients and steps on Kubernetes. Pod watches are in `watchers`.
//!
//! One value is both the platform and the system under test. It caches pod state from the API
//! server, and performs each step with the `kubectl` command that a user would run.

mod commands;
mod install;
mod watchers;

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::{Arc, MutexGuard};
use std::time::Duration;

use futures::future::{BoxFuture, ready, try_join_all};
use itertools::Itertools;
use rustix::process::Signal;
use serde_json::Value;
use squall_container::hosts::{ContainerExit, HostId};
use squall_fault::{Deployment, HostFault, Link, RuleHit, SeededRandom};
use squall_host::{Mutex, Program};
use squall_kubernetes::plan::{KubeService, WorkloadKind, WorkloadPlan};
use squall_kubernetes::{KubePlan, SourceObject};
use squall_platform_common::commands::CommandTasks;
use squall_platform_common::interceptors::ProblemListener;
use squall_platform_common::packets;
use squall_platform_common::path::ClientPath;
use squall_platform_common::{ClientView, LABEL, RealPlatform, RunOwner, RunStart, RunningClient};
use squall_record::Event;
use squall_runner::journal::Journal;
use squall_runner::platform::{
    CommandFuture, ContainerCommand, Platform, PodHosts, SystemFuture, SystemUnderTest,
};
use squall_scenario::file::{
    KubectlCommand, KubectlVerb, KubernetesManifests, ProcessAction, Scenario, ScenarioStep,
};
use squall_subprocess::kubectl::Kubectl;
use tokio::sync::{Notify, oneshot, watch};
use tokio::time::{Instant, sleep, timeout};
use tokio_util::task::TaskTracker;

use crate::links::{AppliedPodFaults, PodFaults};
use crate::nodes::NodeAccess;
use crate::objects::namespace;
use crate::pods::{ClusterPod, PodContainer};
use crate::{claims, cordon, power, preflight, wrapper};

/// Interval for polling whether a pod is stuck or has exited.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// A system running on a cluster. Clones share their state.
#[derive(Clone)]
pub(crate) struct ClusterPlatform(Arc<Inner>);

/// The configuration and objects of a run on a cluster.
pub(crate) struct ClusterSystem {
    pub(crate) kubectl: Kubectl,
    pub(crate) owner: RunOwner,
    pub(crate) access: NodeAccess,
    pub(crate) node_names: BTreeSet<String>,
    /// The version that starts, followed by those that the steps deploy.
    pub(crate) versions: Vec<ClusterVersion>,
    pub(crate) manifests: KubernetesManifests,
    pub(crate) namespaces: BTreeSet<String>,
    /// The namespaces whose pods a power loss may kill: `namespaces`, and those that the user allows.
    pub(crate) affected_namespaces: BTreeSet<String>,
    /// The StorageClass whose claims Squall provisions, if any.
    pub(crate) class: Option<String>,
    /// The seed for the randomness in faults.
    pub(crate) seed: u64,
    /// True if any step affects the links of clients.
    pub(crate) has_client_link_faults: bool,
    /// The startup timeout.
    pub(crate) startup_timeout: Duration,
    /// The address of one node, used to reach NodePorts.
    pub(crate) node: Option<IpAddr>,
    /// True if commands get the variables of the Antithesis SDKs.
    pub(crate) provides_sdk: bool,
}

/// One version of the system.
pub(crate) struct ClusterVersion {
    pub(crate) plan: KubePlan,
    /// The objects to create, each with its source.
    pub(crate) objects: Vec<(Arc<SourceObject>, Value)>,
}

impl ClusterSystem {
    /// Returns the workloads of all versions, each once.
    pub(crate) fn workloads(&self) -> impl Iterator<Item = &WorkloadPlan> + Clone {
        let all = self.versions.iter().flat_map(|it| &it.plan.workloads);
        all.map(Arc::as_ref).unique_by(|it| (&it.namespace, &it.name))
    }

    /// Returns the Services of all versions, each once.
    pub(crate) fn services(&self) -> impl Iterator<Item = &KubeService> {
        let all = self.versions.iter().flat_map(|it| &it.plan.services);
        all.map(Arc::as_ref).unique_by(|it| (&it.namespace, &it.name))
    }
}

struct Inner {
    system: ClusterSystem,
    failures: Arc<Failures>,
    journal: Arc<Journal>,
    started: Instant,
    /// The run's start time since the Unix epoch.
    epoch: Duration,
    added: Arc<Notify>,
    /// Serializes commands, as if a user typed them in order.
    command_lock: tokio::sync::Mutex<()>,
    /// Notified when the link faults between clients and pods change.
    paths_changed: watch::Sender<()>,
    /// Randomness for packet loss on client paths.
    losses: Mutex<SeededRandom>,
    /// Pending operations on pods.
    pending: TaskTracker,
    commands: CommandTasks,
    applied: tokio::sync::Mutex<AppliedPodFaults>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    numbers: BTreeMap<String, HostId>,
    pods: BTreeMap<HostId, ClusterPod>,
    /// The pod that most recently had each IP address.
    addresses: BTreeMap<IpAddr, String>,
    clients: BTreeMap<HostId, RunningClient>,
    /// The pod behind each forwarded port.
    forwarded: BTreeMap<u16, HostId>,
    faults: PodFaults,
    /// The objects that have been created and not deleted.
    objects: Vec<(Arc<SourceObject>, Value)>,
    /// The index of the version that was last deployed as a whole.
    version: usize,
    /// Ids of the containers whose logs are being followed.
    followed_logs: BTreeSet<String>,
    /// Uids of the Kubernetes events that have been recorded.
    recorded_events: BTreeSet<String>,
    /// The containers that are known to have `sh`, by id.
    containers_with_shell: BTreeSet<String>,
}

/// Messages for operations that failed. A separate type, so that proxy threads can report failures
/// without holding the platform.
struct Failures {
    journal: Arc<Journal>,
    started: Instant,
    all: Mutex<Vec<String>>,
}

impl Failures {
    fn add(&self, what: String) {
        self.journal.record_event(self.started.elapsed(), "scenario", Event::Note(what.clone()));
        self.all.lock().push(what);
    }
}

impl State {
    fn host_id(&mut self, name: &str) -> HostId {
        let next = HostId(u32::try_from(self.numbers.len()).unwrap_or(u32::MAX));
        *self.numbers.entry(name.to_owned()).or_insert(next)
    }

    fn pod_host_id(&mut self, pod: &ClusterPod) -> HostId {
        self.host_id(&pod.qualified_name())
    }

    /// Returns a target that matches only this pod: its name, with the namespace if it is ambiguous.
    fn unique_name(&self, pod: &ClusterPod) -> String {
        let is_ambiguous = self.pods.values().filter(|it| it.name == pod.name).count() > 1;
        if is_ambiguous { pod.qualified_name() } else { pod.name.clone() }
    }
}

impl ClusterPlatform {
    pub(crate) fn new(system: ClusterSystem, run: &RunStart) -> Self {
        if system.provides_sdk {
            run.journal.add_note(wrapper::SDK_NOTE.to_owned());
        }
        let journal = run.journal.clone();
        let started = run.at;
        let losses = SeededRandom::new(system.seed, "ways of clients");
        let platform = Self(Arc::new(Inner {
            system,
            failures: Arc::new(Failures { journal, started, all: Mutex::default() }),
            journal: run.journal.clone(),
            started: run.at,
            epoch: run.epoch,
            added: Arc::default(),
            command_lock: tokio::sync::Mutex::default(),
            paths_changed: watch::Sender::new(()),
            losses: Mutex::new(losses),
            pending: TaskTracker::new(),
            commands: CommandTasks::default(),
            applied: tokio::sync::Mutex::default(),
            state: Mutex::default(),
        }));
        for namespace in &platform.system().namespaces {
            for kind in ["pods", "events"] {
                tokio::spawn(platform.clone().watch_objects(kind, namespace.clone()));
            }
        }
        tokio::spawn(platform.clone().provision_claims());
        platform
    }

    async fn provision_claims(self) {
        let ClusterSystem { kubectl, owner, class, .. } = self.system();
        if let Some(class) = class {
            claims::provision(kubectl, owner, class, |why| self.fail(why)).await;
        }
    }

    pub(crate) fn system(&self) -> &ClusterSystem {
        &self.0.system
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.state.lock()
    }

    fn record_event(&self, name: &str, event: Event) {
        self.0.journal.record_event(self.now(), name, event);
    }

    pub(crate) fn fail(&self, what: String) {
        self.0.failures.add(what);
    }

    /// Spawns a task that reconciles a pod's faults.
    fn reconcile(&self, host: HostId) {
        let platform = self.clone();
        self.0.pending.spawn(async move {
            let mut applied = platform.0.applied.lock().await;
            let wanted = {
                let state = platform.lock();
                state.faults.wanted(host, &state.pods)
            };
            let Some((pod, wanted)) = wanted else { return };
            let failures = platform.0.failures.clone();
            let name = pod.name.clone();
            let on_problem: ProblemListener =
                Arc::new(move |why| failures.add(format!("{name}: {why}")));
            if let Err(why) = applied.reconcile(&pod, wanted, platform.system(), &on_problem).await
            {
                on_problem(why);
            }
        });
    }

    pub(crate) fn pods(&self) -> Vec<ClusterPod> {
        self.lock().pods.values().cloned().collect()
    }

    /// Returns the pods that match a target: a pod name, a workload (all its pods), `WORKLOAD-N`
    /// (its Nth oldest pod, from 1) or a node (all pods on it). The first three accept a
    /// `namespace/` prefix.
    pub(crate) fn targets(&self, target: &str) -> Vec<ClusterPod> {
        let (scope, name) = target.split_once('/').unzip();
        let name = name.unwrap_or(target);
        let (workload, number) = name.rsplit_once('-').unwrap_or_default();
        let mut pods = self.pods();
        // As in the simulation, the name of a workload or of its pod implies one namespace.
        let implied = self.workload(name).or_else(|_| self.workload(workload)).ok();
        let is_node = pods.iter().any(|pod| pod.node.as_deref() == Some(name));
        let scope = scope.or(implied.filter(|_| !is_node).map(|it| it.namespace.as_str()));
        pods.retain(|pod| {
            !pod.has_terminated() && scope.is_none_or(|scope| pod.namespace == namespace(scope))
        });
        pods.sort_by(|a, b| (&a.created, &a.name).cmp(&(&b.created, &b.name)));
        let number = number.parse::<usize>().unwrap_or_default();
        let active = pods.iter().filter(|pod| pod.workload == workload && !pod.is_terminating);
        let numbered = active.skip(number.wrapping_sub(1)).take(1).cloned().collect();
        let predicates: [fn(&ClusterPod, &str) -> bool; 3] = [
            |pod, name| pod.name == name,
            |pod, name| pod.workload == name,
            |pod, name| pod.node.as_deref() == Some(name),
        ];
        let matches = predicates
            .map(|predicate| pods.iter().filter(|pod| predicate(pod, name)).cloned().collect());
        let mut matches = matches.into_iter().chain([numbered]);
        matches.find(|pods: &Vec<_>| !pods.is_empty()).unwrap_or_default()
    }

    /// Returns the workload with this name, preferring the scenario's namespace. The error is a
    /// user-facing message.
    fn workload(&self, target: &str) -> Result<&WorkloadPlan, String> {
        let home = self.system().manifests.namespace();
        let name = |one: &WorkloadPlan| format!("{}/{}", one.namespace, one.name);
        let names = [target.to_owned(), format!("{home}/{target}")];
        let found = self.system().workloads().find(|one| names.contains(&name(one)));
        let found = found.or_else(|| self.system().workloads().find(|one| one.name == target));
        found.ok_or_else(|| format!("unknown workload `{target}`"))
    }

    /// Runs `kubectl` commands after all previously submitted ones.
    async fn run_in_order(&self, commands: &[String]) -> Result<(), String> {
        let _guard = self.0.command_lock.lock().await;
        for command in commands {
            self.system().kubectl.run(command).await?;
        }
        Ok(())
    }

    /// Runs a `kubectl` command in which `{}` is replaced by the target workload.
    fn command(&self, target: &str, command: &str) -> SystemFuture {
        let platform = self.clone();
        let workload = self.workload(target).map(resource);
        let command = workload.map(|workload| command.replace("{}", &workload));
        Box::pin(async move { platform.run_in_order(&[command?]).await })
    }

    /// Deletes a target's pods and waits until their containers have exited. `grace` overrides
    /// their grace period. With kubelets before 1.27, the pod objects can remain for another 30 s.
    async fn delete(self, target: String, grace: Option<Duration>) -> Result<(), String> {
        let pods = self.targets(&target);
        if pods.is_empty() {
            return Err(format!("no pod matches `{target}`"));
        }
        let mut options = "--ignore-not-found --wait=false".to_owned();
        if let Some(grace) = grace {
            let force = if grace.is_zero() { " --force" } else { "" };
            options += &format!(" --grace-period={}{force}", grace.as_secs());
        }
        let namespaces = pods.iter().map(|pod| (&pod.namespace, &pod.name)).into_group_map();
        let delete = |(namespace, names): (&String, Vec<&String>)| {
            format!("delete pod {} --namespace {namespace} {options}", names.iter().join(" "))
        };
        self.run_in_order(&namespaces.into_iter().sorted().map(delete).collect::<Vec<_>>()).await?;
        let runs = |pod: &ClusterPod| pods.iter().any(|one| one.uid == pod.uid) && pod.is_running();
        let ended = async {
            while self.pods().iter().any(runs) {
                sleep(POLL_INTERVAL).await;
            }
        };
        let within = self.system().startup_timeout;
        timeout(within, ended)
            .await
            .map_err(|_| format!("{target} is still running after {within:?}"))
    }

    /// Sends a signal to all processes of the target's containers that match a predicate.
    async fn signal(
        self,
        target: String,
        signal: Signal,
        is_selected: impl Fn(&PodContainer) -> bool,
    ) -> Result<(), String> {
        let _guard = self.0.command_lock.lock().await;
        let access = &self.system().access;
        let pods = self.targets(&target);
        let sent = pods.iter().map(async |pod| {
            let containers = pod.running().filter(|one| is_selected(one));
            access.signal(pod, &containers.collect::<Vec<_>>(), signal).await
        });
        let was_sent = try_join_all(sent).await?.contains(&true);
        was_sent.then_some(()).ok_or_else(|| format!("{target} has no running container"))
    }

    /// Sends a signal to the main process of the first container in each of the target's pods.
    async fn signal_main(self, target: String, signal: i32) -> Result<(), String> {
        let _guard = self.0.command_lock.lock().await;
        let pods = self.targets(&target);
        let sent = pods.iter().map(async |pod| {
            let mut workloads = self.system().workloads();
            let workload = workloads.find(|workload| workload.name == pod.workload);
            // The status lists containers by name, not in manifest order.
            let first = workload.and_then(|workload| workload.template.containers.first());
            match pod.running().find(|one| first.is_none_or(|first| first.name == one.name)) {
                Some(container) => self.system().access.signal_main(pod, container, signal).await,
                None => Ok(false),
            }
        });
        let was_sent = try_join_all(sent).await?.contains(&true);
        was_sent.then_some(()).ok_or_else(|| format!("{target} has no running container"))
    }

    /// Cordons a node and evicts the run's pods from it.
    async fn drain(self, node: String) -> Result<(), String> {
        let guard = self.0.command_lock.lock().await;
        let ClusterSystem { kubectl, owner, .. } = self.system();
        let eviction = cordon::start_drain(kubectl, owner, &node).await?;
        // A budget can delay the eviction indefinitely.
        drop(guard);
        eviction.await
    }

    /// Waits until a workload is rolled out, complete or ready, depending on its kind.
    async fn wait_for_workload(&self, workload: &WorkloadPlan) -> Result<(), String> {
        let limit_s = self.system().startup_timeout.as_secs();
        let wait = |condition: &str| format!("wait {{}} --for={condition} --timeout={limit_s}s");
        let command = match workload.kind {
            // A real cluster has its own controller, and a CronJob has no pods at first.
            _ if workload.is_generated() => return Ok(()),
            WorkloadKind::CronJob(_) => return Ok(()),
            // `rollout status` rejects the OnDelete strategy.
            WorkloadKind::DaemonSet(policy) if policy.rolling.is_none() => {
                wait(&format!("jsonpath={{.status.numberReady}}={}", workload.replicas))
            }
            WorkloadKind::StatefulSet(ref policy) if policy.on_delete => {
                wait(&format!("jsonpath={{.status.availableReplicas}}={}", workload.replicas))
            }
            WorkloadKind::Deployment(_)
            | WorkloadKind::StatefulSet(_)
            | WorkloadKind::DaemonSet(_) => "rollout status {}".into(),
            WorkloadKind::Job(_) => wait("condition=complete"),
            WorkloadKind::Pod => wait("condition=ready"),
        };
        // This is slow, so it does not take the command lock.
        self.system().kubectl.run(&command.replace("{}", &resource(workload))).await.map(drop)
    }

    async fn bring_up(self) -> Result<(), String> {
        let system = self.system();
        let has_hooks = !system.versions[0].plan.install_steps.is_empty();
        let stuck = async {
            loop {
                sleep(POLL_INTERVAL).await;
                if let Some(why) = self.pods().iter().find_map(|pod| pod.stuck_reason(has_hooks)) {
                    break why;
                }
            }
        };
        // The runner applies `startup_timeout`.
        tokio::select! {
            result = async { self.install(0).await?; self.wait_for_workloads().await } => result?,
            why = stuck => return Err(why),
        }
        for one in system.manifests.forward.clone() {
            let name = one.to.value.rsplit('/').next().unwrap_or_default();
            if self.workload(name).is_ok_and(WorkloadPlan::is_generated) {
                return Err(format!(
                    "{name} exists only in the simulation: on a cluster, forward to a backend's \
                     Service, or send requests to the address of the cluster's own controller"
                ));
            }
            let (open, is_open) = oneshot::channel();
            tokio::spawn(self.clone().forward(one, open));
            is_open.await.unwrap_or_else(|_| Err("cannot run kubectl".to_owned()))?;
        }
        for service in system.services() {
            for port in service.ports.iter().filter_map(|port| port.node_port) {
                let note = format!("clients reach it as localhost:{port}, through its NodePort");
                self.record_event(&service.name, Event::Note(note));
            }
        }
        Ok(())
    }

    /// Records the pod to which a port is now forwarded.
    pub(crate) fn record_forward(&self, port: u16, pod: &ClusterPod) {
        let mut state = self.lock();
        let host = state.pod_host_id(pod);
        let is_new = state.forwarded.insert(port, host) != Some(host);
        drop(state);
        if is_new {
            let note =
                format!("clients reach it as localhost:{port}, through `kubectl port-forward`");
            self.record_event(&pod.name, Event::Note(note));
        }
        self.0.paths_changed.send_replace(());
    }

    /// Returns the pods behind a `localhost` port.
    fn pods_behind_port(&self, port: u16) -> Vec<HostId> {
        if let Some(pod) = self.lock().forwarded.get(&port) {
            return vec![*pod];
        }
        let mut services = self.system().services();
        let has_port = |one: &KubeService| one.ports.iter().any(|one| one.node_port == Some(port));
        let pods = services.find(|one| has_port(one)).map(|one| self.behind_service(one));
        let mut state = self.lock();
        pods.iter().flatten().map(|pod| state.pod_host_id(pod)).collect()
    }

    /// Returns the fault-injecting path from a client to an address, if any step affects client
    /// links.
    fn path(&self, client: HostId, to: SocketAddr) -> Option<ClientPath> {
        let platform = self.clone();
        let state = move || {
            let pods = platform.pods_behind_port(to.port());
            platform.lock().faults.path(client, &pods)
        };
        (self.system().has_client_link_faults && to.ip().is_loopback()).then(|| ClientPath {
            state: Arc::new(state),
            changed: self.0.paths_changed.subscribe(),
            random: self.0.losses.lock().branch(),
        })
    }

    /// Routes a connection to a NodePort on `localhost` to one of the nodes.
    fn client_route(&self, to: SocketAddr) -> Option<(Ipv4Addr, SocketAddr)> {
        let ports = self.system().services().flat_map(|service| &service.ports);
        let mut node_ports = ports.filter_map(|port| port.node_port);
        let is_one = to.ip().is_loopback() && node_ports.any(|port| port == to.port());
        let node = self.system().node.filter(|_| is_one)?;
        Some((Ipv4Addr::UNSPECIFIED, SocketAddr::new(node, to.port())))
    }
}

/// Returns the `kubectl` arguments that identify a workload.
fn resource(workload: &WorkloadPlan) -> String {
    let kind = workload.kind.name().to_ascii_lowercase();
    format!("{kind}/{} --namespace {}", workload.name, namespace(&workload.namespace))
}

/// Message for operations that the preflight check should have rejected.
const UNSUPPORTED: &str = "this operation is not supported on a cluster";

impl RealPlatform for ClusterPlatform {
    fn failed(&self) -> BoxFuture<'_, Vec<String>> {
        Box::pin(async {
            if let Some(why) = squall_platform_common::wait_for_pending(&self.0.pending).await {
                self.fail(why);
            }
            self.0.commands.wait_for_kills().await;
            self.0.failures.all.lock().clone()
        })
    }
}

impl Platform for ClusterPlatform {
    fn now(&self) -> Duration {
        self.0.started.elapsed()
    }

    fn add_client(&self, name: &str) -> HostId {
        self.lock().host_id(name)
    }

    fn start_client(&self, client: HostId, program: &Program) {
        let routes = self.clone();
        let paths = self.clone();
        let view = ClientView {
            // Cluster DNS names do not resolve outside the cluster.
            lookup: Arc::new(|_| vec![]),
            route: Arc::new(move |to| routes.client_route(to)),
            path: Arc::new(move |to| paths.path(client, to)),
        };
        let running = RunningClient::start(program, view);
        self.lock().clients.insert(client, running);
    }

    fn stop_client(&self, client: HostId) {
        if let Some(running) = self.lock().clients.get(&client) {
            running.stop();
        }
    }

    fn client_exit(&self, client: HostId) -> BoxFuture<'static, ContainerExit> {
        match self.lock().clients.get(&client) {
            Some(running) => running.exit(),
            None => Box::pin(ready(ContainerExit::Killed)),
        }
    }

    fn collects_all_messages(&self) -> bool {
        false
    }

    fn run_command(&self, host: HostId, command: ContainerCommand) -> CommandFuture {
        self.0.commands.spawn(|dropped| self.clone().execute(host, command, dropped))
    }

    fn respond(&self, host: String, id: String, response: String) -> SystemFuture {
        Box::pin(self.clone().write_response(host, id, response))
    }

    fn check_step(&self, scenario: &Arc<Scenario>, step: &ScenarioStep) -> SystemFuture {
        let platform = self.clone();
        let scenario = scenario.clone();
        let step = step.clone();
        Box::pin(async move { preflight::check_step(platform.system(), &scenario, &step).await })
    }

    fn faults_applied(&self) -> SystemFuture {
        let failures = self.0.failures.clone();
        let pending = self.0.pending.clone();
        squall_platform_common::faults_applied(pending, move || failures.all.lock().clone())
    }

    fn hosts_changed(&self) -> BoxFuture<'static, ()> {
        let added = self.0.added.clone();
        Box::pin(async move { added.notified().await })
    }

    fn set_link(&self, from: HostId, to: HostId, link: Link) {
        self.lock().faults.set_link(from, to, link);
        self.0.paths_changed.send_replace(());
        self.reconcile(to);
    }

    fn reset(&self, a: HostId, b: HostId, _: &RuleHit) {
        let mut state = self.lock();
        if let Some((client, pod)) =
            [(a, b), (b, a)].into_iter().find(|(one, _)| state.clients.contains_key(one))
        {
            state.faults.reset(client, pod);
            drop(state);
            self.0.paths_changed.send_replace(());
            return;
        }
        let [near, far] = [a, b].map(|host| state.pods.get(&host).cloned());
        let Some((near, far)) = near.zip(far.and_then(|far| far.address)) else {
            return; // one of the pods no longer exists, so there are no connections
        };
        let platform = self.clone();
        self.0.pending.spawn(async move {
            let closed = async {
                let Some(network) = platform.system().access.network(&near)? else { return Ok(()) };
                packets::reset(&network, &[far]).await
            };
            if let Err(why) = closed.await {
                platform.fail(format!("{}: {why}", near.name));
            }
        });
    }

    /// Does nothing, because power is handled per node rather than per pod. See `on_power_lost`.
    fn set_power(&self, _: HostId, _: bool) {}

    fn set_fault(&self, host: HostId, fault: HostFault) {
        if self.lock().faults.set(host, fault) {
            self.reconcile(host);
        } else {
            self.fail(UNSUPPORTED.to_owned());
        }
    }
}

impl SystemUnderTest for ClusterPlatform {
    fn up(&self) -> SystemFuture {
        Box::pin(self.clone().bring_up())
    }

    fn services(&self) -> Vec<String> {
        self.system().workloads().map(|one| one.name.clone()).collect()
    }

    fn hosts(&self, target: &str) -> Vec<HostId> {
        let pods = self.targets(target);
        let mut state = self.lock();
        pods.iter().map(|pod| state.pod_host_id(pod)).collect()
    }

    fn recurring_workload(&self, target: &str) -> Option<String> {
        let workload = self.workload(target).ok()?;
        matches!(workload.kind, WorkloadKind::CronJob(_)).then(|| workload.name.clone())
    }

    /// Returns the name of the pod at an address, rather than its workload, because scenarios check
    /// which replica responds.
    fn service_at(&self, address: IpAddr) -> Option<String> {
        self.lock().addresses.get(&address).cloned()
    }

    fn act(&self, target: &str, process: ProcessAction) -> SystemFuture {
        let signal = |signal| -> SystemFuture {
            Box::pin(self.clone().signal(target.to_owned(), signal, |_| true))
        };
        match process {
            ProcessAction::Kill => signal(Signal::KILL),
            ProcessAction::Signal(signal) => {
                Box::pin(self.clone().signal_main(target.to_owned(), signal.number()))
            }
            ProcessAction::Pause => signal(Signal::STOP),
            ProcessAction::Unpause => signal(Signal::CONT),
            // The kubelet restarts killed containers, so it only has to be resumed if its node was
            // powered off.
            ProcessAction::Start => {
                let node = target.to_owned();
                Box::pin(async move { power::power_on(&node).await })
            }
            // A graceful stop, like `docker stop`. The controller creates a replacement pod.
            ProcessAction::Stop => Box::pin(self.clone().delete(target.to_owned(), None)),
            // Both actions replace the workload's pods.
            ProcessAction::Restart | ProcessAction::Recreate => {
                self.command(target, "rollout restart {}")
            }
        }
    }

    fn members(&self) -> Vec<PodHosts> {
        let state = self.lock();
        let pods = state.pods.iter().map(|(host, pod)| PodHosts {
            name: state.unique_name(pod),
            host: *host,
            containers: pod.containers.iter().map(|one| (one.name.clone(), *host)).collect(),
            member: pod.selectable(),
        });
        pods.collect()
    }

    fn kill_pod(&self, pod: &str, grace: Duration) -> SystemFuture {
        Box::pin(self.clone().delete(pod.to_owned(), Some(grace)))
    }

    fn kill_containers(&self, pod: &str, containers: &[String]) -> SystemFuture {
        let containers = containers.to_vec();
        let is_selected =
            move |one: &PodContainer| containers.is_empty() || containers.contains(&one.name);
        Box::pin(self.clone().signal(pod.to_owned(), Signal::KILL, is_selected))
    }

    fn stop_without_restart(&self, _: &str) -> SystemFuture {
        Box::pin(ready(Err(UNSUPPORTED.to_owned())))
    }

    fn evictable_pods(&self, node: &str) -> Vec<String> {
        let is_daemon = |pod: &ClusterPod| {
            self.workload(&pod.workload)
                .is_ok_and(|it| matches!(it.kind, WorkloadKind::DaemonSet(_)))
        };
        let pods = self.targets(node).into_iter().filter(|it| !it.is_terminating && !is_daemon(it));
        pods.map(|pod| self.lock().unique_name(&pod)).collect()
    }

    fn eviction_error(&self, node: &str) -> Option<String> {
        let pod = self.evictable_pods(node).pop()?;
        Some(format!("the API server has not accepted the eviction of {pod}"))
    }

    fn scale(&self, workload: &str, replicas: u32) -> SystemFuture {
        self.command(workload, &format!("scale {{}} --replicas={replicas}"))
    }

    fn kubectl(&self, KubectlCommand { verb, target }: KubectlCommand) -> SystemFuture {
        let set_cordon = |is_cordoned| -> SystemFuture {
            let platform = self.clone();
            let node = target.clone();
            Box::pin(async move {
                let _guard = platform.0.command_lock.lock().await;
                let ClusterSystem { kubectl, owner, .. } = platform.system();
                cordon::set(kubectl, owner, &node, is_cordoned).await
            })
        };
        match verb {
            KubectlVerb::DeletePod => Box::pin(self.clone().delete(target, None)),
            KubectlVerb::RolloutRestart => self.command(&target, "rollout restart {}"),
            KubectlVerb::Drain => Box::pin(self.clone().drain(target)),
            KubectlVerb::Cordon => set_cordon(true),
            KubectlVerb::Uncordon => set_cordon(false),
        }
    }

    fn deploy(&self, deployment: &Deployment, workloads: Vec<String>) -> SystemFuture {
        let platform = self.clone();
        let index = deployment.index + 1;
        let image = deployment.image.clone();
        Box::pin(async move {
            match image {
                Some(image) => platform.set_image(index, &workloads, &image).await,
                None if workloads.is_empty() => platform.install(index).await,
                None => platform.apply_workloads(index, &workloads).await,
            }
        })
    }

    fn wait_for_rollout(&self, target: Option<&str>) -> SystemFuture {
        let platform = self.clone();
        let target = target.map(str::to_owned);
        Box::pin(async move {
            // Until the commands of earlier steps have run, the previous rollout is complete.
            drop(platform.0.command_lock.lock().await);
            match target {
                Some(target) => platform.wait_for_workload(platform.workload(&target)?).await,
                None => platform.wait_for_workloads().await,
            }
        })
    }

    fn on_power_lost(&self, node: &str) {
        let platform = self.clone();
        let node = node.to_owned();
        self.0.pending.spawn(async move {
            let powered_off = async {
                power::missing(&node).map_or(Ok(()), Err)?;
                let ClusterSystem { kubectl, owner, affected_namespaces, .. } = platform.system();
                // The label lets a cleanup restore the power.
                platform
                    .run_in_order(&[format!("label node {node} --overwrite {LABEL}={owner}")])
                    .await?;
                power::power_off(kubectl, &node, affected_namespaces).await
            };
            if let Err(why) = powered_off.await {
                platform.fail(format!("{node}: {why}"));
            }
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pods_with_the_same_name_in_different_namespaces_are_distinct_hosts() {
        let mut state = State::default();
        for (namespace, name) in [("squall", "db-0"), ("shop", "db-0"), ("shop", "web")] {
            let namespace = namespace.to_owned();
            let name = name.to_owned();
            let pod = ClusterPod { namespace, name, ..ClusterPod::default() };
            let host = state.pod_host_id(&pod);
            state.pods.insert(host, pod);
        }
        let names = Vec::from_iter(state.pods.values().map(|pod| state.unique_name(pod)));
        assert_eq!(names, ["default/db-0", "shop/db-0", "web"]);
    }
}
