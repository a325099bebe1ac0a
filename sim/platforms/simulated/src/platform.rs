//! Implements hosts, links and DNS on top of the engine's `Control`.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, MutexGuard, OnceLock};
use std::time::Duration;

use futures::future::{BoxFuture, TryFutureExt};
use squall_container::Machine;
use squall_container::dns::{self, DnsZone};
use squall_container::machine::{
    MachineExit, MachineSignal, NetworkAttachment, NodeId, NodeSpec, ResolverOptions,
    SharedDirectory,
};
use squall_engine::{Control, HostId, HostMount, HostSpec, JoinSpec, SeededRandom};
use squall_fault::ProcessSignal;
use squall_fault::cpu::CpuModel;
use squall_fault::{Link, MachineFault, disk, dns as names, http};
use squall_guest::{Console, GuestHandle, SandboxCache};
use squall_host::command::CommandOutput;
use squall_host::launch::{BoxError, chain, status};
use squall_host::output::MAIN_PROCESS;
use squall_host::{Files, Host, Mutex, ProcessSpec, Program};
use squall_kubernetes::PolicyFilter;
use squall_record::{Event, State as Seen};
use tokio::sync::{Notify, oneshot};

use super::failpoints::FailpointTable;
use super::http::Interceptors;
use super::policy_net::PolicyEnforcer;
use super::startup::StartupTimes;
use super::{commands, https_probe, run_command};
use crate::ContainerExec;
use squall_runner::journal::Journal;
use squall_runner::platform::{
    ArmedFailpoint, CommandError, CommandFuture, ContainerCommand, FailpointRequest, HostUsage,
    Platform, SystemFuture,
};
use squall_scenario::file;

/// Address prefix of hosts outside the system: RFC 2544's range, which manifests should not use.
const OUTSIDE: [u8; 2] = [198, 18];
/// The speed of a data centre SSD. In IBM's example of a disk that is fast enough for etcd, a sync
/// takes 1.3 ms on average (fio with `--fdatasync=1`, median 0.8 ms, p99 2.4 ms). SATA transfers
/// 500 MB/s. Other operations only touch the page cache. The capacity is arbitrary, and more than a
/// run writes.
const DISK: disk::DiskSpeed = disk::DiskSpeed {
    operation: Duration::from_micros(20),
    sync: Duration::from_millis(1),
    bytes_per_second: Some(500_000_000),
    capacity_bytes: 8 << 30,
};
/// The speed of a shared volume: the same disk behind a file server, with a data centre round trip
/// of 0.5 ms (Dean, "Numbers Everyone Should Know") and a 1 Gbit/s link.
const SHARED: disk::DiskSpeed = disk::DiskSpeed {
    operation: Duration::from_micros(520),
    sync: Duration::from_micros(1_500),
    bytes_per_second: Some(125_000_000),
    ..DISK
};
/// Standard deviation of a task poll's CPU time, as a fraction of the mean. Measured on 10 µs of
/// work.
const POLL_TIME_SPREAD: f64 = 0.3;
/// Exit status of a command that could not run because its container is not running.
const NOT_RUNNING: i32 = 137;

pub(super) struct SimulatedPlatform {
    control: Control,
    exec: ContainerExec,
    journal: Arc<Journal>,
    cpu: file::CpuSettings,
    zone: Arc<DnsZone>,
    /// The name server address that hosts use, and the real address behind it.
    nameserver: (SocketAddr, SocketAddr),
    state: Arc<Mutex<State>>,
    interceptors: Interceptors,
    added: Arc<Notify>,
    seed: u64,
    has_sdk: bool,
    /// See [`crate::command_words`].
    command_words: Arc<[String]>,
    startup_times: Arc<StartupTimes>,
    sandbox_cache: Arc<SandboxCache>,
    policies: OnceLock<Arc<PolicyEnforcer>>,
    failpoints: FailpointTable,
}

#[derive(Default)]
struct State {
    nodes: BTreeMap<NodeId, Node>,
    /// The hosts that can reach published ports, with their addresses.
    clients: Vec<(HostId, IpAddr)>,
    published: BTreeMap<SocketAddr, Vec<SocketAddr>>,
    /// Virtual addresses and their backends.
    balanced: BTreeMap<SocketAddr, Vec<SocketAddr>>,
    outside: u16,
    /// The hosts that are powered off. `waiting` holds the tasks that wait for their power to
    /// return.
    powered_off: BTreeSet<NodeId>,
    waiting: Vec<(NodeId, oneshot::Sender<()>)>,
}

struct Node {
    name: Arc<str>,
    address: IpAddr,
    place: NetworkAttachment,
    /// The host whose network stack this host uses, which may be itself.
    network: NodeId,
    /// The spec of the most recently started program, used for `exec` commands.
    launch: ProcessSpec,
    /// The guest of the most recently started program.
    guest: GuestHandle,
    /// True if the host mounts a shared volume.
    shares_files: bool,
    /// The ports on which the most recently started program listens.
    listens: Vec<u16>,
    /// The exit status with which the program last failed.
    status: i32,
    /// The host's HTTP fault rules, which also apply to programs started later.
    http: Vec<http::HttpRule>,
    /// The host's DNS fault rules, which persist across address changes.
    dns: Vec<names::DnsRule>,
}

impl Node {
    /// Creates a host that uses the network stack of `network`, which may be itself.
    fn new(name: &str, address: IpAddr, network: NodeId) -> Self {
        Self {
            name: name.into(),
            address,
            place: NetworkAttachment::Anywhere,
            network,
            launch: ProcessSpec { files: Files::none(), ..ProcessSpec::default() },
            guest: GuestHandle::default(),
            shares_files: false,
            listens: Vec::new(),
            status: 0,
            http: Vec::new(),
            dns: Vec::new(),
        }
    }
}

/// The DNS configuration of a system.
pub(super) struct NameResolution {
    /// The name server address that every host uses.
    pub(super) server: SocketAddr,
    /// The TTL and caching of DNS responses.
    pub(super) caching: dns::DnsCaching,
}

impl Default for NameResolution {
    /// Docker's embedded DNS server, which has this address in every container.
    fn default() -> Self {
        Self {
            server: SocketAddr::new(Ipv4Addr::new(127, 0, 0, 11).into(), 53),
            caching: dns::DnsCaching::default(),
        }
    }
}

impl SimulatedPlatform {
    pub(super) fn new(
        control: Control,
        exec: ContainerExec,
        journal: Arc<Journal>,
        cpu: file::CpuSettings,
        names: NameResolution,
        seed: u64,
    ) -> Self {
        let zone = Arc::new(DnsZone::new(names.caching));
        let mut state = State::default();
        let address = state.next_outside();
        let nameserver = SocketAddr::new(address, names.server.port());
        let spec = HostSpec {
            name: "dns".to_owned(),
            addresses: vec![address],
            nameservers: vec![],
            ..HostSpec::default()
        };
        let host = control.add_host(spec);
        let served = zone.clone();
        control.start(host, move |host, shutdown| {
            Box::pin(async move { Ok(dns::serve(host, nameserver, served, shutdown).await?) })
        });
        Self {
            interceptors: Interceptors::new(control.clone(), seed),
            added: Arc::default(),
            seed,
            has_sdk: false,
            command_words: Arc::default(),
            startup_times: Arc::default(),
            sandbox_cache: Arc::default(),
            policies: OnceLock::new(),
            failpoints: FailpointTable::default(),
            control,
            exec,
            journal,
            cpu,
            zone,
            nameserver: (names.server, nameserver),
            state: Arc::new(Mutex::new(state)),
        }
    }

    /// Makes the programs that these words name available to guests that have no image.
    pub(super) fn with_command_words(self, command_words: Arc<[String]>) -> Self {
        Self { command_words, ..self }
    }

    pub(super) fn with_startup_times(self, startup_times: Arc<StartupTimes>) -> Self {
        Self { startup_times, ..self }
    }

    pub(super) fn with_failpoints(self, failpoints: FailpointTable) -> Self {
        Self { failpoints, ..self }
    }

    /// Sets whether guests get the Antithesis SDK protocol.
    pub(super) fn with_sdk(self, has_sdk: bool) -> Self {
        Self { has_sdk, ..self }
    }

    /// Applies NetworkPolicies to all processes that start from now on.
    pub(super) fn enforce_policies(&self, filter: PolicyFilter) {
        let state = self.state.clone();
        let backends = Box::new(move |source, address| {
            let state = state.lock();
            let is_client = state.clients.iter().any(|(_, client)| *client == source);
            let published = state.published.get(&address).filter(|_| is_client);
            published.or(state.balanced.get(&address)).cloned().unwrap_or_else(|| vec![address])
        });
        let random = Mutex::new(SeededRandom::new(self.seed, "network policies"));
        let journal = self.journal.clone();
        self.policies
            .get_or_init(|| Arc::new(PolicyEnforcer { filter, backends, random, journal }));
    }

    /// Returns a function that applies the NetworkPolicies, if any, to a process on a host.
    fn policies_of(&self, node: NodeId) -> impl FnOnce(Host) -> Host + Send + use<> {
        let address = self.lock().nodes.get(&node).map(|node| node.address);
        let policies = self.policies.get().cloned().zip(address);
        move |host| match policies {
            Some((policies, address)) => policies.apply(host, address),
            None => host,
        }
    }

    /// Starts a server on a new host that no fault affects, and returns its address.
    pub(super) fn start_outside(
        &self,
        name: &str,
        serve: impl FnOnce(Host) -> BoxFuture<'static, Result<(), BoxError>> + Send + 'static,
    ) -> IpAddr {
        let address = self.lock().next_outside();
        let spec =
            HostSpec { name: name.to_owned(), addresses: vec![address], ..HostSpec::default() };
        self.control.start(self.control.add_host(spec), move |host, _| serve(host));
        address
    }

    fn add_host(&self, spec: HostSpec, address: IpAddr) -> HostId {
        let name = spec.name.clone();
        let (asked, server) = self.nameserver;
        let host = self.control.add_host(HostSpec {
            addresses: vec![address],
            nameservers: vec![asked],
            disk: Some(DISK),
            ..spec
        });
        self.control.route(host, asked, Some(vec![server]));
        let mut state = self.lock();
        for (from, to) in &state.balanced {
            self.control.route(host, *from, Some(to.clone()));
        }
        let own = NodeId(host.0);
        self.failpoints.set_owner(address, own);
        state.nodes.insert(own, Node::new(&name, address, own));
        self.added.notify_one();
        host
    }

    /// Attaches a host to its networks and cuts its links to hosts on other networks.
    fn attach_to_networks(&self, own: HostId, address: IpAddr, place: NetworkAttachment) {
        if place == NetworkAttachment::Host {
            self.route_published_ports(own, address);
        }
        let mut state = self.lock();
        for (other, node) in &state.nodes {
            if !node.place.reaches(&place) {
                let cut = Link { is_cut: true, ..Link::default() };
                self.control.set_link(own, host(*other), cut);
                self.control.set_link(host(*other), own, cut);
            }
        }
        if place != NetworkAttachment::Anywhere {
            self.zone.set_place(address, place.clone());
        }
        if let Some(node) = state.nodes.get_mut(&NodeId(own.0)) {
            node.place = place;
        }
    }

    /// Adds routes from a client host to all current and future published ports.
    fn route_published_ports(&self, client: HostId, address: IpAddr) {
        let mut state = self.lock();
        for (from, to) in &state.published {
            self.route_published_port((client, address), *from, to);
        }
        state.clients.push((client, address));
    }

    /// Routes one published port for a client, unless it leads to the client itself.
    fn route_published_port(
        &self,
        (client, own): (HostId, IpAddr),
        from: SocketAddr,
        to: &[SocketAddr],
    ) {
        if to.iter().all(|to| to.ip() != own) {
            self.control.route(client, from, Some(to.to_vec()));
        }
    }

    fn cpu_model(&self, limit: Option<f64>) -> CpuModel {
        CpuModel { cores: self.cpu.cores, limit, poll: self.cpu.poll, spread: POLL_TIME_SPREAD }
    }

    fn name(&self, node: NodeId) -> Arc<str> {
        self.lock().nodes.get(&node).map_or_else(|| "?".into(), |node| node.name.clone())
    }

    /// Modifies a host's state, if the host exists.
    fn change(&self, node: NodeId, change: impl FnOnce(&mut Node)) {
        if let Some(node) = self.lock().nodes.get_mut(&node) {
            change(node);
        }
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }
}

impl State {
    /// Returns a receiver that completes when the host has power again, or `None` if it has power
    /// now.
    fn wait_for_power(&mut self, node: NodeId) -> Option<oneshot::Receiver<()>> {
        if !self.powered_off.contains(&node) {
            return None;
        }
        let (sender, receiver) = oneshot::channel();
        self.waiting.push((node, sender));
        Some(receiver)
    }

    /// Returns the owners of the two hosts' network stacks, or `None` if there is no configurable
    /// link between them.
    fn ends(&self, from: NodeId, to: NodeId) -> Option<(NodeId, NodeId)> {
        let (Some(one), Some(other)) = (self.nodes.get(&from), self.nodes.get(&to)) else {
            return Some((from, to));
        };
        let is_shared = one.network == other.network && from != to;
        (!is_shared && one.place.reaches(&other.place)).then_some((one.network, other.network))
    }

    fn set_power(&mut self, node: NodeId, on: bool) {
        if !on {
            self.powered_off.insert(node);
            return;
        }
        self.powered_off.remove(&node);
        for (_, waiting) in self.waiting.extract_if(.., |(dark, _)| *dark == node) {
            let _ = waiting.send(()); // the receiver may have been dropped
        }
    }

    fn next_outside(&mut self) -> IpAddr {
        self.outside += 1;
        let [high, low] = self.outside.to_be_bytes();
        IpAddr::from([OUTSIDE[0], OUTSIDE[1], high, low])
    }
}

impl Machine for SimulatedPlatform {
    fn add_node(&self, spec: NodeSpec) -> NodeId {
        let ResolverOptions { search, ndots } = spec.resolver;
        let address = spec.address.into();
        let host = HostSpec {
            name: spec.name,
            search,
            ndots,
            cpu: Some(self.cpu_model(spec.cpu_limit)),
            disk_of: spec.volumes.map(|of| (host(of.from), of.directories)),
            ..HostSpec::default()
        };
        let node = self.add_host(host, address);
        self.attach_to_networks(node, address, spec.place);
        let node = NodeId(node.0);
        self.apply_dns_rules(node); // replaces the rules of the address's previous owner
        node
    }

    fn join_node(&self, node: NodeId, name: &str, cpu_limit: Option<f64>) -> NodeId {
        let spec = JoinSpec {
            name: name.to_owned(),
            cpu: Some(self.cpu_model(cpu_limit)),
            disk: Some(DISK),
        };
        let joined = NodeId(self.control.join(host(node), spec).0);
        let mut state = self.lock();
        if let Some(address) = state.nodes.get(&node).map(|node| node.address) {
            state.nodes.insert(joined, Node::new(name, address, node));
            self.added.notify_one();
        }
        joined
    }

    fn reset_disk(&self, node: NodeId, keep: &[String]) {
        self.control.retain_on_disk(host(node), keep.to_vec());
    }

    fn mount(&self, node: NodeId, directory: &str, shared: &SharedDirectory) {
        let mount = HostMount {
            directory: directory.to_owned(),
            volume: shared.volume.clone(),
            inside: shared.inside.clone(),
            speed: Some(SHARED),
        };
        self.control.mount(host(node), mount);
        self.change(node, |node| node.shares_files = true);
    }

    fn set_address(&self, node: NodeId, address: Ipv4Addr) {
        let address = address.into();
        self.control.set_address(host(node), address);
        self.failpoints.set_owner(address, node);
        self.change(node, |node| self.zone.set_place(address, node.place.clone()));
        for joined in self.lock().nodes.values_mut().filter(|other| other.network == node) {
            joined.address = address;
        }
        self.apply_dns_rules(node);
    }

    fn last_output(&self, node: NodeId) -> String {
        self.journal.last_output(&self.name(node))
    }

    fn bind(&self, node: NodeId, directory: &str, of: NodeId, inside: &str) {
        self.control.bind(host(node), directory, host(of), inside);
    }

    fn start(&self, node: NodeId, program: &Program, spec: &ProcessSpec) {
        self.start_process(node, program, spec, true);
    }

    fn start_auxiliary(&self, node: NodeId, program: &Program, spec: &ProcessSpec) {
        self.start_process(node, program, spec, false);
    }

    fn signal(&self, node: NodeId, signal: MachineSignal) {
        match signal {
            MachineSignal::Terminate => self.control.terminate(host(node)),
            MachineSignal::Kill | MachineSignal::Main(ProcessSignal::KILL) => {
                self.control.kill(host(node))
            }
            MachineSignal::Main(signal) => self.signal_main(node, signal),
            MachineSignal::Stop => self.control.pause(host(node)),
            MachineSignal::Continue => self.control.resume(host(node)),
        }
    }

    fn exit(&self, node: NodeId) -> BoxFuture<'static, MachineExit> {
        let exit = self.control.exit(host(node));
        let (control, journal) = (self.control.clone(), self.journal.clone());
        let (name, state) = (self.name(node), self.state.clone());
        Box::pin(async move {
            let exit = exit.await;
            // The exit of a process is not observable while its host is powered off.
            let news = state.lock().wait_for_power(node);
            if let Some(news) = news {
                let _ = news.await; // fails only if the simulation is ending
            }
            match exit {
                squall_engine::ProcessExit::Returned(Ok(())) => MachineExit::Status(0),
                squall_engine::ProcessExit::Returned(Err(error)) => {
                    if !error.is_empty() {
                        journal.record_event(control.now(), &name, Event::ProcessFailed(error));
                    }
                    let state = state.lock();
                    MachineExit::Status(state.nodes.get(&node).map_or(1, |node| node.status))
                }
                squall_engine::ProcessExit::Killed => MachineExit::Killed,
            }
        })
    }

    fn exec(&self, node: NodeId, command: Vec<String>) -> BoxFuture<'static, CommandOutput> {
        self.run_check(node, self.guest(node), command, |_, _| {})
    }

    fn probe(&self, node: NodeId, command: Vec<String>) -> BoxFuture<'static, CommandOutput> {
        self.run_check(node, GuestHandle::default(), command, https_probe::prepare)
    }

    fn plug(&self, node: NodeId, plugged: bool) {
        if plugged {
            self.control.plug(host(node))
        } else {
            self.control.unplug(host(node))
        }
        self.interceptors.change_network(node, |network| network.is_plugged = plugged);
    }

    fn balance(&self, address: SocketAddr, to: Option<Vec<SocketAddr>>) {
        let mut state = self.lock();
        let changed = match &to {
            Some(to) => state.balanced.insert(address, to.clone()).as_ref() != Some(to),
            None => state.balanced.remove(&address).is_some(),
        };
        if changed {
            for node in state.nodes.keys() {
                self.control.route(host(*node), address, to.clone());
            }
        }
    }

    fn publish(&self, from: SocketAddr, to: Vec<SocketAddr>) {
        let from = client_address(from);
        let mut state = self.lock();
        for client in &state.clients {
            self.route_published_port(*client, from, &to);
        }
        state.published.insert(from, to);
    }

    fn unpublish(&self, from: SocketAddr) {
        let from = client_address(from);
        let mut state = self.lock();
        state.published.remove(&from);
        for (client, _) in &state.clients {
            self.control.route(*client, from, None);
        }
    }

    fn set_name(&self, name: &str, addresses: Vec<IpAddr>) {
        self.zone.set(name, addresses);
    }

    fn record_state(&self, state: Seen) {
        self.journal.record_state(self.control.now(), state);
    }

    fn note(&self, node: NodeId, event: Event) {
        let now = self.control.now();
        self.journal.record_event(now, &self.name(node), event);
    }

    fn report_unsupported(&self, container: &str, what: String) {
        let json = serde_json::json!({ "squall_unsupported": what }).to_string();
        self.journal.record_message(self.control.now(), container, MAIN_PROCESS, &json);
    }

    fn record_message(&self, who: &str, message: String) {
        let now = self.control.now();
        self.journal.record_event(now, who, Event::Note(message));
    }
}

impl Platform for SimulatedPlatform {
    fn network_of(&self, node: NodeId) -> NodeId {
        let state = self.lock();
        state.nodes.get(&node).map_or(node, |known| known.network)
    }

    fn now(&self) -> Duration {
        self.control.now()
    }

    fn add_client(&self, name: &str) -> NodeId {
        let address = self.lock().next_outside();
        let spec = HostSpec { name: name.to_owned(), ..HostSpec::default() };
        let client = self.add_host(spec, address);
        self.route_published_ports(client, address);
        NodeId(client.0)
    }

    fn start_client(&self, client: NodeId, program: &Program) {
        self.start(client, program, &ProcessSpec::default());
    }

    fn stop_client(&self, client: NodeId) {
        self.signal(client, MachineSignal::Terminate);
    }

    fn client_exit(&self, client: NodeId) -> BoxFuture<'static, MachineExit> {
        self.exit(client)
    }

    fn run_command(&self, node: NodeId, command: ContainerCommand) -> CommandFuture {
        let (spec, exec) = (self.last_spec(node), self.exec);
        let guest = self.guest(node);
        let has_started = Arc::new(AtomicBool::new(false));
        let (started, policies) = (has_started.clone(), self.policies_of(node));
        let result = self.control.exec(host(node), move |host| {
            let host = policies(host);
            started.store(true, Ordering::Relaxed);
            Box::pin(async move {
                let host = host.with_spec(&spec);
                if guest.is_attached() {
                    run_command::in_guest(&host, &guest, spec.image.is_some(), command).await
                } else {
                    run_command::in_emulated_shell(&host, exec, &spec, command).await
                }
            })
        });
        Box::pin(async move {
            match result.await {
                Some(result) => result,
                None if has_started.load(Ordering::Relaxed) => Err(CommandError::ContainerStopped),
                None => Err(CommandError::NotRunning),
            }
        })
    }

    fn machines_changed(&self) -> BoxFuture<'static, ()> {
        let added = self.added.clone();
        Box::pin(async move { added.notified().await })
    }

    fn tracks_fault_coverage(&self) -> bool {
        true
    }

    fn faulted_packets(&self, from: NodeId, to: NodeId) -> u64 {
        self.control.faulted_packets(host(from), host(to))
    }

    fn clients_of(&self, node: NodeId) -> Vec<NodeId> {
        let clients = self.control.clients_of(host(self.network_of(node)));
        clients.into_iter().map(|client| NodeId(client.0)).collect()
    }

    fn last_use(&self, node: NodeId) -> HostUsage {
        let used = self.control.last_use(host(self.network_of(node)));
        let shares_files = self.lock().nodes.get(&node).is_some_and(|it| it.shares_files);
        HostUsage {
            last_request: used.last_request,
            // Other hosts may read its shared files at any time.
            last_response: if shares_files { Some(self.now()) } else { used.last_response },
            was_server: self.control.last_use(host(node)).was_server,
        }
    }

    fn set_link(&self, from: NodeId, to: NodeId, link: Link) {
        if let Some((from, to)) = self.lock().ends(from, to) {
            self.control.set_link(host(from), host(to), link);
        } else if link.is_cut {
            let message = format!(
                "cannot partition this host from {peer}: no network link connects them",
                peer = self.name(to)
            );
            self.note(from, Event::Note(message));
        }
    }

    fn reset(&self, a: NodeId, b: NodeId) {
        if let Some((a, b)) = self.lock().ends(a, b) {
            self.control.reset_connections(host(a), host(b));
        }
    }

    fn set_power(&self, node: NodeId, on: bool) {
        self.lock().set_power(node, on);
        if on {
            self.control.power_on(host(node))
        } else {
            self.control.power_off(host(node))
        }
        self.interceptors.change_network(node, |network| network.is_powered = on);
    }

    fn arm_failpoint(&self, mut request: FailpointRequest) -> Result<ArmedFailpoint, String> {
        request.peers.iter_mut().flatten().for_each(|peer| *peer = self.network_of(*peer));
        Ok(self.failpoints.arm(request))
    }

    fn damage_files(
        &self,
        nodes: Vec<NodeId>,
        damage: disk::FileDamage,
        seed: u64,
    ) -> SystemFuture<Vec<String>> {
        let state = self.state.clone();
        Box::pin(async move {
            // A `kill` at the same time takes effect only once this task has yielded.
            tokio::time::sleep(Duration::from_millis(1)).await;
            let state = state.lock();
            let all: Vec<_> = state.nodes.values().map(|node| node.guest.clone()).collect();
            let targets = nodes.iter().filter_map(|node| state.nodes.get(node));
            let done = targets.map(|node| node.guest.damage(&damage, seed, &all));
            let done = done.collect::<Result<Vec<_>, _>>()?;
            if done.is_empty() { Err("there is no such container".to_owned()) } else { Ok(done) }
        })
    }

    fn set_fault(&self, node: NodeId, fault: MachineFault) {
        match fault {
            MachineFault::Stress(stressors) => self.control.set_stress(host(node), stressors),
            MachineFault::Disk(rules) => self.control.set_disk(host(node), rules),
            MachineFault::Clock(skew) => self.control.set_clock(host(node), skew),
            MachineFault::Http(rules) => {
                self.change(node, |node| node.http = rules);
                self.apply_http_rules(node);
            }
            MachineFault::Dns(rules) => {
                self.change(node, |node| node.dns = rules);
                self.apply_dns_rules(node);
            }
        }
    }
}

impl SimulatedPlatform {
    /// Starts a host's process. `is_main` is false for the additional containers of a pod.
    fn start_process(&self, node: NodeId, program: &Program, launch: &ProcessSpec, is_main: bool) {
        let launch = ProcessSpec { has_sdk: self.has_sdk, ..launch.clone() };
        let guest = GuestHandle::new(&launch, self.command_words.clone());
        let guest = guest.with_cache(self.sandbox_cache.clone());
        let guest = guest.with_timer(|time| Box::pin(squall_engine::sleep_precisely(time)));
        let guest = guest.with_observer(self.failpoints.observer(node, &self.control));
        let guest = guest.with_search_effort(squall_guest::SearchEffort::for_seed(self.seed));
        let (guest, program) = if is_main {
            self.startup_times.apply(guest, program, &launch, &self.journal)
        } else {
            (guest, program.clone())
        };
        let files: Vec<_> = launch.files.all().collect();
        if !files.is_empty() {
            self.control.install_files(host(node), files);
        }
        self.change(node, |node| {
            node.launch = ProcessSpec {
                env: launch.env.clone(),
                files: launch.files.clone(),
                image: launch.image.clone(),
                user: launch.image.as_ref().and(launch.user.clone()),
                working_dir: launch.working_dir.clone(),
                topology: launch.topology.clone(),
                has_sdk: launch.has_sdk,
                ..ProcessSpec::default()
            };
            node.guest = guest.clone();
            let listens = program.info.listens.iter();
            node.listens = listens.map(|(address, _)| address.port()).collect();
        });
        self.apply_http_rules(node);
        let exec = self.exec;
        let (state, policies) = (self.state.clone(), self.policies_of(node));
        self.control.start(host(node), move |host, shutdown| {
            let host = policies(host).with_spec(&launch);
            let env = launch.env;
            let commands = commands::ContainerCommands { host: host.clone(), env, exec };
            let running = program.start(host.with_commands(commands), shutdown);
            Box::pin(guest.scope(running).inspect_err(move |error| {
                if let Some(node) = state.lock().nodes.get_mut(&node) {
                    node.status = status(&**error);
                }
            }))
        });
    }

    /// Returns the host of a client, or of another host outside the system.
    pub(super) fn client(&self, name: &str) -> Option<NodeId> {
        let state = self.lock();
        let mut clients = state.clients.iter().map(|(client, _)| NodeId(client.0));
        clients.find(|client| {
            let node = state.nodes.get(client);
            node.is_some_and(|node| &*node.name == name)
        })
    }

    /// Opens a shell alongside a host's program. The error is a user-facing message.
    pub(super) fn shell_in_container(
        &self,
        node: NodeId,
        console: Console,
    ) -> BoxFuture<'static, Result<(), String>> {
        let (launch, policies) = (self.last_spec(node), self.policies_of(node));
        let shell = self.control.exec(host(node), move |host| {
            let host = policies(host);
            let shell = squall_guest::shell(host.with_spec(&launch), launch, console);
            Box::pin(async move { shell.await.map_err(|error| chain(&error)) })
        });
        Box::pin(async move {
            let gone =
                || Err("its program is not running, or exited during the session".to_owned());
            shell.await.unwrap_or_else(gone)
        })
    }

    /// Opens a shell that shares a client's network stack.
    pub(super) fn shell_on_client(
        &self,
        client: NodeId,
        console: Console,
    ) -> BoxFuture<'static, Result<(), String>> {
        let own = host(self.join_node(client, &self.name(client), None));
        self.control.start(own, move |host, _| {
            let shell = squall_guest::shell(host, ProcessSpec::default(), console);
            Box::pin(async move { Ok(shell.await?) })
        });
        let exit = self.control.exit(own);
        Box::pin(async move {
            match exit.await {
                squall_engine::ProcessExit::Returned(result) => result,
                squall_engine::ProcessExit::Killed => Err("the host was powered off".to_owned()),
            }
        })
    }

    /// Sends a signal other than SIGKILL to a host's main process.
    fn signal_main(&self, node: NodeId, signal: ProcessSignal) {
        let (guest, spec) = (self.guest(node), self.last_spec(node));
        let control = self.control.clone();
        let delivery = self.control.exec(host(node), move |own| {
            Box::pin(async move {
                if guest.is_attached() {
                    guest.signal(signal.number()).await;
                } else if !is_graceful_shutdown(signal, &spec) {
                    run_command::report_unobserved(&own, &spec, &signal.to_string());
                }
                !guest.is_attached() && signal.is_termination() // true: request a shutdown
            })
        });
        tokio::spawn(async move {
            if delivery.await == Some(true) {
                control.terminate(host(node));
            }
        });
    }

    /// Returns the handle to the guest of the host's most recently started program.
    fn guest(&self, node: NodeId) -> GuestHandle {
        self.lock().nodes.get(&node).map(|node| node.guest.clone()).unwrap_or_default()
    }

    /// Runs a health check, probe or hook alongside a host's program. Its output is not logged.
    fn run_check(
        &self,
        node: NodeId,
        guest: GuestHandle,
        mut command: Vec<String>,
        prepare: fn(&mut Host, &mut [String]),
    ) -> BoxFuture<'static, CommandOutput> {
        let (spec, exec, policies) = (self.last_spec(node), self.exec, self.policies_of(node));
        let status = self.control.exec(host(node), move |host| {
            let mut host = policies(host).with_spec(&spec);
            prepare(&mut host, &mut command);
            Box::pin(async move { run_command::check(&host, &guest, exec, &spec, command).await })
        });
        Box::pin(async move {
            let ran = status.await;
            ran.flatten().unwrap_or_else(|| CommandOutput::status(NOT_RUNNING))
        })
    }

    /// Returns the spec of the host's most recently started program, without its arguments.
    fn last_spec(&self, node: NodeId) -> ProcessSpec {
        let state = self.lock();
        let nothing = || ProcessSpec { files: Files::none(), ..ProcessSpec::default() };
        state.nodes.get(&node).map_or_else(nothing, |node| node.launch.clone())
    }

    /// Applies the host's DNS fault rules to the name server.
    fn apply_dns_rules(&self, node: NodeId) {
        if let Some(node) = self.lock().nodes.get(&node) {
            let mut random = SeededRandom::new(self.seed, &format!("dns {}", node.address));
            let draw = Box::new(move || random.next());
            self.zone.set_faults(node.address, node.dns.clone(), draw);
        }
    }

    /// Applies the host's HTTP fault rules. Rules without a port apply to every port on which its
    /// program listens.
    fn apply_http_rules(&self, node: NodeId) {
        let state = self.lock();
        let Some(known) = state.nodes.get(&node) else {
            return;
        };
        let mut rules = Vec::new();
        for rule in &known.http {
            let ports = match rule.port {
                Some(port) => vec![port],
                None => known.listens.clone(),
            };
            rules.extend(
                ports.into_iter().map(|port| http::HttpRule { port: Some(port), ..rule.clone() }),
            );
        }
        let (name, address) = (known.name.clone(), known.address);
        drop(state);
        self.interceptors.set(node, (&name, address), rules);
    }
}

fn host(node: NodeId) -> HostId {
    HostId(node.0)
}

/// Maps a port that is published on all addresses to `localhost`.
fn client_address(published: SocketAddr) -> SocketAddr {
    if published.ip().is_unspecified() {
        SocketAddr::new(Ipv4Addr::LOCALHOST.into(), published.port())
    } else {
        published
    }
}

/// Returns true if `signal` requests the shutdown that an emulator or a service implements. nginx
/// and HAProxy close their connections on SIGTERM, whereas their emulators always drain them.
fn is_graceful_shutdown(signal: ProcessSignal, spec: &ProcessSpec) -> bool {
    match squall_container::images::known(&spec.topology.base).and_then(|image| image.emulator()) {
        Some("nginx") => ProcessSignal::parse("SIGQUIT") == Some(signal),
        Some("haproxy") => false,
        _ => signal.is_termination(),
    }
}
