//! Implements hosts, links and DNS on top of the engine's `Control`.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, MutexGuard, OnceLock};
use std::time::{Duration, SystemTime};

use futures::future::{BoxFuture, FutureExt, TryFutureExt};
use squall_container::HostManager;
use squall_container::dns::{self, DnsZone};
use squall_container::hosts::{
    ContainerExit, HostConfig, HostId, HostSignal, NetworkAttachment, ResolverOptions,
    SharedDirectory,
};
use squall_engine::{Control, HostMount, HostSpec, JoinSpec, SeededRandom};
use squall_fault::ProcessSignal;
use squall_fault::cpu::CpuModel;
use squall_fault::{HostFault, Link, disk, dns as names, http};
use squall_guest::{Console, GuestHandle, SandboxCache};
use squall_host::command::CommandOutput;
use squall_host::launch::{BoxError, chain, status};
use squall_host::output::MAIN_PROCESS;
use squall_host::{Files, Host, Mutex, ProcessSpec, Program};
use squall_kubernetes::PolicyFilter;
use squall_record::dump::ProcessStacks;
use squall_record::{ActivityTrigger, Contact, Event, State as Seen};
use tokio::sync::{Notify, oneshot};

use super::computation::Computations;
use super::contacts::ContactLog;
use super::failpoints::FailpointTable;
use super::http::Interceptors;
use super::inspect::guests::GuestTable;
use super::policy_net::PolicyEnforcer;
use super::reach::ReachTracker;
use super::startup::StartupTimes;
use super::{commands, https_probe, run_command};
use crate::ContainerExec;
use squall_runner::journal::Journal;
use squall_runner::platform::{
    ArmedFailpoint, CommandError, CommandFuture, ContainerCommand, FailpointRequest, Platform,
    SimulatedClock, SystemFuture,
};
use squall_scenario::file::{self, Scenario, ScenarioStep};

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
    options: PlatformOptions,
    zone: Arc<DnsZone>,
    /// The real address behind [`NameResolution::server`].
    nameserver: SocketAddr,
    state: Arc<Mutex<State>>,
    interceptors: Interceptors,
    added: Arc<Notify>,
    sandbox_cache: Arc<SandboxCache>,
    policies: OnceLock<Arc<PolicyEnforcer>>,
    contacts: Arc<Mutex<ContactLog>>,
}

/// The settings and observers of a run that apply to its hosts.
#[derive(Default)]
pub(super) struct PlatformOptions {
    pub(super) seed: u64,
    pub(super) cpu: file::CpuSettings,
    pub(super) names: NameResolution,
    /// Whether guests get the Antithesis SDK protocol.
    pub(super) has_sdk: bool,
    pub(super) discard: disk::UnsyncedDiscard,
    /// See [`crate::command_words`].
    pub(super) command_words: Arc<[String]>,
    pub(super) startup_times: Arc<StartupTimes>,
    pub(super) computations: Computations,
    pub(super) failpoints: FailpointTable,
    pub(super) reach: ReachTracker,
    pub(super) guests: GuestTable,
}

#[derive(Default)]
struct State {
    hosts: BTreeMap<HostId, HostState>,
    /// The hosts that can reach published ports, with their addresses.
    clients: Vec<(HostId, IpAddr)>,
    published: BTreeMap<SocketAddr, Vec<SocketAddr>>,
    /// Virtual addresses and their backends.
    balanced: BTreeMap<SocketAddr, Vec<SocketAddr>>,
    outside: u16,
    /// The hosts that are powered off. `waiting` holds the tasks that wait for their power to
    /// return.
    powered_off: BTreeSet<HostId>,
    waiting: Vec<(HostId, oneshot::Sender<()>)>,
    /// Whether any host has had a clock fault.
    was_skewed: bool,
}

struct HostState {
    name: Arc<str>,
    address: IpAddr,
    place: NetworkAttachment,
    /// The host whose network stack this host uses, which may be itself.
    network: HostId,
    /// The spec of the most recently started program, used for `exec` commands.
    launch: ProcessSpec,
    /// The guest of the most recently started program.
    guest: GuestHandle,
    /// The ports on which the most recently started program listens.
    listens: Vec<u16>,
    /// The exit status with which the program last failed.
    status: i32,
    /// The host's HTTP fault rules, which also apply to programs started later.
    http: Vec<http::HttpRule>,
    /// The host's DNS fault rules, which persist across address changes.
    dns: Vec<names::DnsRule>,
}

impl HostState {
    /// Creates a host that uses the network stack of `network`, which may be itself.
    fn new(name: &str, address: IpAddr, network: HostId) -> Self {
        Self {
            name: name.into(),
            address,
            place: NetworkAttachment::Anywhere,
            network,
            launch: ProcessSpec { files: Files::none(), ..ProcessSpec::default() },
            guest: GuestHandle::default(),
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
        options: PlatformOptions,
    ) -> Self {
        let contacts = Arc::new(Mutex::new(ContactLog::new(control.clone())));
        let log = contacts.clone();
        let observer = move |client, name: &str| log.lock().record_unknown_name(client, name);
        let zone = Arc::new(DnsZone::new(options.names.caching, Some(Box::new(observer))));
        let mut state = State::default();
        let address = state.next_outside();
        let nameserver = SocketAddr::new(address, options.names.server.port());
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
            interceptors: Interceptors::new(control.clone(), options.seed),
            control,
            exec,
            journal,
            options,
            zone,
            nameserver,
            state: Arc::new(Mutex::new(state)),
            added: Arc::default(),
            sandbox_cache: Arc::default(),
            policies: OnceLock::new(),
            contacts,
        }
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
        let random = Mutex::new(SeededRandom::new(self.options.seed, "network policies"));
        let journal = self.journal.clone();
        self.policies
            .get_or_init(|| Arc::new(PolicyEnforcer { filter, backends, random, journal }));
    }

    /// Returns a function that applies the NetworkPolicies, if any, to a process on a host.
    fn policies_of(&self, host: HostId) -> impl FnOnce(Host) -> Host + Send + use<> {
        let address = self.lock().hosts.get(&host).map(|host| host.address);
        let policies = self.policies.get().cloned().zip(address);
        move |handle| match policies {
            Some((policies, address)) => policies.apply(handle, address),
            None => handle,
        }
    }

    /// Starts a server on a new host outside the system, and returns the host and its address.
    pub(super) fn start_outside(
        &self,
        name: &str,
        serve: impl FnOnce(Host) -> BoxFuture<'static, Result<(), BoxError>> + Send + 'static,
    ) -> (HostId, IpAddr) {
        let address = self.lock().next_outside();
        let spec =
            HostSpec { name: name.to_owned(), addresses: vec![address], ..HostSpec::default() };
        let host = self.control.add_host(spec);
        self.control.start(host, move |host, _| serve(host));
        (host, address)
    }

    /// Records the contacts with a server outside the system, so that an exit can be attributed to
    /// a fault on the links to that server.
    pub(super) fn record_contacts_with(&self, server: HostId, name: &str) {
        self.contacts.lock().add_server(server, name);
    }

    fn add_routed_host(&self, spec: HostSpec, address: IpAddr) -> HostId {
        let name = spec.name.clone();
        let host = self.control.add_host(HostSpec {
            addresses: vec![address],
            nameservers: vec![self.options.names.server],
            disk: Some(DISK),
            ..spec
        });
        self.control.route(host, self.options.names.server, Some(vec![self.nameserver]));
        let mut state = self.lock();
        for (from, to) in &state.balanced {
            self.control.route(host, *from, Some(to.clone()));
        }
        self.options.failpoints.set_owner(address, host);
        self.contacts.lock().set_owner(address, host);
        self.contacts.lock().add_host(host, &name, host);
        self.options.reach.add_host(host, &name, host);
        state.hosts.insert(host, HostState::new(&name, address, host));
        self.added.notify_one();
        host
    }

    /// Attaches a host to its networks and cuts its links to hosts on other networks.
    fn attach_to_networks(&self, own: HostId, address: IpAddr, place: NetworkAttachment) {
        if place == NetworkAttachment::Host {
            self.route_published_ports(own, address);
        }
        let mut state = self.lock();
        for (other, host) in &state.hosts {
            if !host.place.reaches(&place) {
                let cut = Link { is_cut: true, ..Link::default() };
                self.control.set_link(own, *other, cut);
                self.control.set_link(*other, own, cut);
            }
        }
        if place != NetworkAttachment::Anywhere {
            self.zone.set_place(address, place.clone());
        }
        if let Some(host) = state.hosts.get_mut(&own) {
            host.place = place;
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
        let file::CpuSettings { cores, poll } = self.options.cpu;
        CpuModel { cores, limit, poll, spread: POLL_TIME_SPREAD }
    }

    fn name(&self, host: HostId) -> Arc<str> {
        self.lock().hosts.get(&host).map_or_else(|| "?".into(), |host| host.name.clone())
    }

    /// Modifies a host's state, if the host exists.
    fn change(&self, host: HostId, change: impl FnOnce(&mut HostState)) {
        if let Some(host) = self.lock().hosts.get_mut(&host) {
            change(host);
        }
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }
}

impl State {
    /// Returns a receiver that completes when the host has power again, or `None` if it has power
    /// now.
    fn wait_for_power(&mut self, host: HostId) -> Option<oneshot::Receiver<()>> {
        if !self.powered_off.contains(&host) {
            return None;
        }
        let (sender, receiver) = oneshot::channel();
        self.waiting.push((host, sender));
        Some(receiver)
    }

    /// Returns the owners of the two hosts' network stacks, or `None` if there is no configurable
    /// link between them.
    fn ends(&self, from: HostId, to: HostId) -> Option<(HostId, HostId)> {
        let (Some(one), Some(other)) = (self.hosts.get(&from), self.hosts.get(&to)) else {
            return Some((from, to));
        };
        let is_shared = one.network == other.network && from != to;
        (!is_shared && one.place.reaches(&other.place)).then_some((one.network, other.network))
    }

    fn set_power(&mut self, host: HostId, on: bool) {
        if !on {
            self.powered_off.insert(host);
            return;
        }
        self.powered_off.remove(&host);
        for (_, waiting) in self.waiting.extract_if(.., |(dark, _)| *dark == host) {
            let _ = waiting.send(()); // the receiver may have been dropped
        }
    }

    fn next_outside(&mut self) -> IpAddr {
        self.outside += 1;
        let [high, low] = self.outside.to_be_bytes();
        IpAddr::from([OUTSIDE[0], OUTSIDE[1], high, low])
    }
}

impl HostManager for SimulatedPlatform {
    fn add_host(&self, spec: HostConfig) -> HostId {
        let ResolverOptions { search, ndots } = spec.resolver;
        let address = spec.address.into();
        let engine_spec = HostSpec {
            name: spec.name,
            search,
            ndots,
            cpu: Some(self.cpu_model(spec.cpu_limit)),
            disk_of: spec.volumes.map(|of| (of.from, of.directories)),
            ..HostSpec::default()
        };
        let host = self.add_routed_host(engine_spec, address);
        self.attach_to_networks(host, address, spec.place);
        self.apply_dns_rules(host); // replaces the rules of the address's previous owner
        host
    }

    fn join_host(&self, host: HostId, name: &str, cpu_limit: Option<f64>) -> HostId {
        let spec = JoinSpec {
            name: name.to_owned(),
            cpu: Some(self.cpu_model(cpu_limit)),
            disk: Some(DISK),
        };
        let joined = self.control.join(host, spec);
        self.options.reach.add_host(joined, name, self.network_of(host));
        self.contacts.lock().add_host(joined, name, self.network_of(host));
        let mut state = self.lock();
        if let Some(address) = state.hosts.get(&host).map(|host| host.address) {
            state.hosts.insert(joined, HostState::new(name, address, host));
            self.added.notify_one();
        }
        joined
    }

    fn reset_disk(&self, host: HostId, keep: &[String]) {
        self.control.retain_on_disk(host, keep.to_vec());
    }

    fn mount(&self, host: HostId, directory: &str, shared: &SharedDirectory) {
        let mount = HostMount {
            directory: directory.to_owned(),
            volume: shared.volume.clone(),
            inside: shared.inside.clone(),
            speed: Some(SHARED),
        };
        self.control.mount(host, mount);
        self.contacts.lock().add_mount(self.network_of(host), &shared.volume);
    }

    fn set_address(&self, host: HostId, address: Ipv4Addr) {
        let address = address.into();
        self.control.set_address(host, address);
        self.options.failpoints.set_owner(address, host);
        self.contacts.lock().set_owner(address, host);
        self.change(host, |host| self.zone.set_place(address, host.place.clone()));
        for joined in self.lock().hosts.values_mut().filter(|other| other.network == host) {
            joined.address = address;
        }
        self.apply_dns_rules(host);
    }

    fn last_output(&self, host: HostId) -> String {
        self.journal.last_output(&self.name(host))
    }

    fn bind(&self, host: HostId, directory: &str, of: HostId, inside: &str) {
        self.control.bind(host, directory, of, inside);
    }

    fn start(&self, host: HostId, program: &Program, spec: &ProcessSpec) {
        self.start_process(host, program, spec, true);
    }

    fn start_auxiliary(&self, host: HostId, program: &Program, spec: &ProcessSpec) {
        self.start_process(host, program, spec, false);
    }

    fn signal(&self, host: HostId, signal: HostSignal) {
        match signal {
            HostSignal::Terminate => self.control.terminate(host),
            HostSignal::Kill | HostSignal::Main { signal: ProcessSignal::KILL, .. } => {
                self.activity_recorder()(host, ActivityTrigger::Kill);
                self.control.kill(host)
            }
            HostSignal::Main { signal, is_graceful_shutdown } => {
                self.signal_main(host, signal, is_graceful_shutdown)
            }
            HostSignal::Stop => {
                self.activity_recorder()(host, ActivityTrigger::Pause);
                self.control.pause(host)
            }
            HostSignal::Continue => self.control.resume(host),
        }
    }

    fn exit(&self, host: HostId) -> BoxFuture<'static, ContainerExit> {
        let exit = self.control.exit(host);
        let (control, journal) = (self.control.clone(), self.journal.clone());
        let (name, state) = (self.name(host), self.state.clone());
        Box::pin(async move {
            let exit = exit.await;
            // The exit of a process is not observable while its host is powered off.
            let news = state.lock().wait_for_power(host);
            if let Some(news) = news {
                let _ = news.await; // fails only if the simulation is ending
            }
            match exit {
                squall_engine::ProcessExit::Returned(Ok(())) => ContainerExit::Status(0),
                squall_engine::ProcessExit::Returned(Err(error)) => {
                    if !error.is_empty() {
                        journal.record_event(control.now(), &name, Event::ProcessFailed(error));
                    }
                    let state = state.lock();
                    ContainerExit::Status(state.hosts.get(&host).map_or(1, |host| host.status))
                }
                squall_engine::ProcessExit::Killed => ContainerExit::Killed,
            }
        })
    }

    fn exec(&self, host: HostId, command: Vec<String>) -> BoxFuture<'static, CommandOutput> {
        self.run_check(host, self.guest(host), command, |_, _| {})
    }

    fn probe(&self, host: HostId, command: Vec<String>) -> BoxFuture<'static, CommandOutput> {
        self.run_check(host, GuestHandle::default(), command, https_probe::prepare)
    }

    fn plug(&self, host: HostId, plugged: bool) {
        if plugged {
            self.control.plug(host)
        } else {
            self.control.unplug(host)
        }
        self.interceptors.change_network(host, |network| network.is_plugged = plugged);
    }

    fn balance(&self, address: SocketAddr, to: Option<Vec<SocketAddr>>) {
        let mut state = self.lock();
        let changed = match &to {
            Some(to) => state.balanced.insert(address, to.clone()).as_ref() != Some(to),
            None => state.balanced.remove(&address).is_some(),
        };
        if changed {
            for host in state.hosts.keys() {
                self.control.route(*host, address, to.clone());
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
        self.contacts.lock().set_name(name, &addresses);
        self.zone.set(name, addresses);
    }

    fn record_state(&self, state: Seen) {
        self.journal.record_state(self.control.now(), state);
    }

    fn note(&self, host: HostId, event: Event) {
        if let Event::ContainerStarted | Event::ContainerExited(_) = event {
            self.contacts.lock().collect(self.network_of(host));
        }
        let now = self.control.now();
        self.journal.record_event(now, &self.name(host), event);
    }

    fn report_unsupported(&self, container: &str, what: String) {
        let json = serde_json::json!({ "squall_unsupported": what }).to_string();
        self.journal.record_message(self.control.now(), container, MAIN_PROCESS, &json, None);
    }

    fn record_message(&self, who: &str, message: String) {
        let now = self.control.now();
        self.journal.record_event(now, who, Event::Note(message));
    }
}

impl Platform for SimulatedPlatform {
    fn network_of(&self, host: HostId) -> HostId {
        let state = self.lock();
        state.hosts.get(&host).map_or(host, |known| known.network)
    }

    fn now(&self) -> Duration {
        self.control.now()
    }

    fn simulated_clock(&self) -> Option<SimulatedClock> {
        Some(SimulatedClock { now: SystemTime::now(), was_skewed: self.lock().was_skewed })
    }

    fn sleep_precisely(&self, duration: Duration) -> BoxFuture<'static, ()> {
        Box::pin(squall_engine::sleep_precisely(duration))
    }

    fn alarm(&self, at: Duration) -> BoxFuture<'static, ()> {
        self.control.alarm(at)
    }

    fn add_client(&self, name: &str) -> HostId {
        let address = self.lock().next_outside();
        let spec = HostSpec { name: name.to_owned(), ..HostSpec::default() };
        let client = self.add_routed_host(spec, address);
        self.route_published_ports(client, address);
        self.options.reach.add_workload(client);
        client
    }

    fn start_client(&self, client: HostId, program: &Program) {
        self.start(client, program, &ProcessSpec::default());
    }

    fn stop_client(&self, client: HostId) {
        self.signal(client, HostSignal::Terminate);
    }

    fn client_exit(&self, client: HostId) -> BoxFuture<'static, ContainerExit> {
        self.exit(client)
    }

    fn run_command(&self, host: HostId, command: ContainerCommand) -> CommandFuture {
        let (spec, exec) = (self.last_spec(host), self.exec);
        let (guest, journal, id) = (self.guest(host), self.journal.clone(), command.id);
        let has_started = Arc::new(AtomicBool::new(false));
        let (started, policies) = (has_started.clone(), self.policies_of(host));
        let reach = (!command.is_fault).then(|| self.options.reach.clone());
        if command.input.is_some() {
            self.options.reach.add_workload(host); // like a container that reports its own operations
        }
        let running = reach.as_ref().map(|reach| reach.begin_command(host, &self.control));
        let result = self.control.exec(host, move |handle| {
            let handle = policies(handle);
            started.store(true, Ordering::Relaxed);
            if let Some(reach) = reach {
                reach.add_origin(host);
            }
            Box::pin(async move {
                let handle = handle.with_spec(&spec);
                if guest.is_attached() {
                    let run = run_command::in_guest(&handle, &guest, spec.image.is_some(), command);
                    run.await.map(|(output, xml_files)| {
                        journal.record_xml_files(id, xml_files);
                        output
                    })
                } else {
                    run_command::in_emulated_shell(&handle, exec, &spec, command).await
                }
            })
        });
        Box::pin(async move {
            let result = result.await;
            drop(running);
            match result {
                Some(result) => result,
                None if has_started.load(Ordering::Relaxed) => Err(CommandError::ContainerStopped),
                None => Err(CommandError::NotRunning),
            }
        })
    }

    fn respond(&self, host: String, id: String, response: String) -> SystemFuture {
        let state = self.lock();
        // A replaced pod can have the name of its successor.
        let sender = state.hosts.values().rfind(|it| *it.name == *host && it.guest.is_attached());
        let guest = sender.map(|it| it.guest.clone()).unwrap_or_default();
        Box::pin(async move { guest.respond(id, response).await }.map(Ok))
    }

    fn check_step(&self, scenario: &Arc<Scenario>, step: &ScenarioStep) -> SystemFuture {
        let is_possible =
            scenario.may_lose_power() || step.action.fault() != Some(&file::Fault::PowerOff);
        let error = "this run does not track unsynced writes, which `power_off` needs; set \
                     `track_writes: true` under `system` in the scenario file";
        Box::pin(async move { is_possible.then_some(()).ok_or_else(|| error.to_owned()) })
    }

    fn command_stacks(&self, host: HostId, command_id: u32) -> Vec<ProcessStacks> {
        self.options.guests.command_stacks(host, command_id)
    }

    fn hosts_changed(&self) -> BoxFuture<'static, ()> {
        let added = self.added.clone();
        Box::pin(async move { added.notified().await })
    }

    fn faulted_packets(&self, from: HostId, to: HostId) -> u64 {
        self.control.faulted_packets(from, to)
    }

    fn contacts(&self) -> Option<BTreeSet<Contact>> {
        Some(self.contacts.lock().all())
    }

    fn set_link(&self, from: HostId, to: HostId, link: Link) {
        if let Some((from, to)) = self.lock().ends(from, to) {
            self.control.set_link(from, to, link);
        } else if link.is_cut {
            let message = format!(
                "cannot partition this host from {peer}: no network link connects them",
                peer = self.name(to)
            );
            self.note(from, Event::Note(message));
        }
    }

    fn reset(&self, a: HostId, b: HostId) {
        if let Some((a, b)) = self.lock().ends(a, b) {
            self.control.reset_connections(a, b);
        }
    }

    fn set_power(&self, host: HostId, on: bool) {
        self.lock().set_power(host, on);
        if on {
            self.control.power_on(host)
        } else {
            self.power_off(host)
        }
        self.interceptors.change_network(host, |network| network.is_powered = on);
    }

    fn arm_failpoint(&self, mut request: FailpointRequest) -> Result<ArmedFailpoint, String> {
        // A send is identified by the peer's address, but a call by the owner of its socket.
        if !matches!(request.event, file::FailpointEvent::Call(_)) {
            request.peers.iter_mut().flatten().for_each(|peer| *peer = self.network_of(*peer));
        }
        let (armed, record) = (self.options.failpoints.arm(request), self.activity_recorder());
        let hit = armed.hit.inspect(move |hit| {
            record(hit.host, ActivityTrigger::Failpoint(hit.description.clone()));
        });
        Ok(ArmedFailpoint { hit: Box::pin(hit), count: armed.count })
    }

    fn damage_files(
        &self,
        hosts: Vec<HostId>,
        damage: disk::FileDamage,
        seed: u64,
    ) -> SystemFuture<Vec<String>> {
        let state = self.state.clone();
        Box::pin(async move {
            // A `kill` at the same time takes effect only once this task has yielded.
            tokio::time::sleep(Duration::from_millis(1)).await;
            let state = state.lock();
            let all: Vec<_> = state.hosts.values().map(|host| host.guest.clone()).collect();
            let targets = hosts.iter().filter_map(|host| state.hosts.get(host));
            let done = targets.map(|host| host.guest.damage(&damage, seed, &all));
            let done = done.collect::<Result<Vec<_>, _>>()?;
            if done.is_empty() { Err("there is no such container".to_owned()) } else { Ok(done) }
        })
    }

    fn set_fault(&self, host: HostId, fault: HostFault) {
        match fault {
            HostFault::Stress(stressors) => self.control.set_stress(host, stressors),
            HostFault::Disk(rules) => self.control.set_disk(host, rules),
            HostFault::Clock(skew) => {
                self.lock().was_skewed = true;
                self.control.set_clock(host, skew);
            }
            HostFault::Http(rules) => {
                self.change(host, |host| host.http = rules);
                self.apply_http_rules(host);
            }
            HostFault::Dns(rules) => {
                self.change(host, |host| host.dns = rules);
                self.apply_dns_rules(host);
            }
        }
    }
}

impl SimulatedPlatform {
    /// Starts a host's process. `is_main` is false for the additional containers of a pod.
    fn start_process(&self, host: HostId, program: &Program, launch: &ProcessSpec, is_main: bool) {
        let options = &self.options;
        let launch = ProcessSpec { has_sdk: options.has_sdk, ..launch.clone() };
        let guest = GuestHandle::new(&launch, options.command_words.clone())
            .with_cache(self.sandbox_cache.clone())
            .with_discard(options.discard)
            .with_timer(|time| Box::pin(squall_engine::sleep_precisely(time)))
            .with_observer(options.failpoints.observer(host, self.network_of(host), &self.control))
            .with_search_effort(squall_guest::SearchEffort::for_seed(options.seed))
            .with_computation(options.computations.options(&launch.topology.name, &self.control));
        let guest = options.guests.insert(host, self.name(host).into(), guest, &self.control);
        let (guest, program) = if is_main {
            options.startup_times.apply(guest, program, &launch, &self.journal)
        } else {
            (guest, program.clone())
        };
        let files: Vec<_> = launch.files.all().collect();
        if !files.is_empty() {
            self.control.install_files(host, files);
        }
        self.change(host, |host| {
            host.launch = ProcessSpec {
                env: launch.env.clone(),
                files: launch.files.clone(),
                image: launch.image.clone(),
                user: launch.image.as_ref().and(launch.user.clone()),
                working_dir: launch.working_dir.clone(),
                topology: launch.topology.clone(),
                has_sdk: launch.has_sdk,
                ..ProcessSpec::default()
            };
            host.guest = guest.clone();
            let listens = program.info.listens.iter();
            host.listens = listens.map(|(address, _)| address.port()).collect();
        });
        self.apply_http_rules(host);
        let exec = self.exec;
        let (state, policies) = (self.state.clone(), self.policies_of(host));
        self.control.start(host, move |handle, shutdown| {
            let handle = policies(handle).with_spec(&launch);
            let env = launch.env;
            let commands = commands::ContainerCommands { host: handle.clone(), env, exec };
            let running = program.start(handle.with_commands(commands), shutdown);
            Box::pin(guest.scope(running).inspect_err(move |error| {
                if let Some(host) = state.lock().hosts.get_mut(&host) {
                    host.status = status(&**error);
                }
            }))
        });
    }

    /// Returns the host of a client, or of another host outside the system.
    pub(super) fn client(&self, name: &str) -> Option<HostId> {
        let state = self.lock();
        let mut clients = state.clients.iter().map(|(client, _)| *client);
        clients.find(|client| {
            let host = state.hosts.get(client);
            host.is_some_and(|host| &*host.name == name)
        })
    }

    /// Opens a shell alongside a host's program. The error is a user-facing message.
    pub(super) fn shell_in_container(
        &self,
        host: HostId,
        console: Console,
    ) -> BoxFuture<'static, Result<(), String>> {
        let (launch, policies) = (self.last_spec(host), self.policies_of(host));
        let shell = self.control.exec(host, move |handle| {
            let handle = policies(handle);
            let shell = squall_guest::shell(handle.with_spec(&launch), launch, console);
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
        client: HostId,
        console: Console,
    ) -> BoxFuture<'static, Result<(), String>> {
        let own = self.join_host(client, &self.name(client), None);
        self.control.start(own, move |handle, _| {
            let shell = squall_guest::shell(handle, ProcessSpec::default(), console);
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

    /// Powers off a host, and with it the hosts that share its network stack.
    fn power_off(&self, host: HostId) {
        let mut targets = vec![host];
        let is_joined = |(id, it): &(&HostId, &HostState)| it.network == host && **id != host;
        targets.extend(self.lock().hosts.iter().filter(is_joined).map(|(id, _)| *id));
        let record = self.activity_recorder();
        let record_all = || targets.iter().for_each(|id| record(*id, ActivityTrigger::PowerLoss));
        record_all();
        self.control.power_off(host);
        record_all(); // adds the discarded changes
    }

    /// Returns a function that records what a container is doing once the engine has executed the
    /// commands so far.
    fn activity_recorder(&self) -> impl Fn(HostId, ActivityTrigger) + Send + use<> {
        let (control, journal, state) =
            (self.control.clone(), self.journal.clone(), self.state.clone());
        move |host, trigger| {
            let target =
                state.lock().hosts.get(&host).map(|it| (it.name.clone(), it.guest.clone()));
            let Some((name, guest)) = target else { return };
            let (at, journal) = (control.now(), journal.clone());
            control.inspect(host, at, move |mut status| {
                status.discarded.extend(guest.take_discarded());
                if status.has_process || !status.discarded.is_empty() {
                    let activity = guest.inspector().activity();
                    journal.record_activity(at, &name, trigger, activity, status.discarded);
                }
            });
        }
    }

    /// Sends a signal other than SIGKILL to a host's main process.
    fn signal_main(&self, host: HostId, signal: ProcessSignal, is_graceful_shutdown: bool) {
        let (guest, spec) = (self.guest(host), self.last_spec(host));
        let control = self.control.clone();
        let delivery = self.control.exec(host, move |own| {
            Box::pin(async move {
                if guest.is_attached() {
                    guest.signal(signal.number()).await;
                } else if !is_graceful_shutdown {
                    run_command::report_unobserved(&own, &spec, &signal.to_string());
                }
                !guest.is_attached() && signal.is_termination() // true: request a shutdown
            })
        });
        tokio::spawn(async move {
            if delivery.await == Some(true) {
                control.terminate(host);
            }
        });
    }

    /// Returns the handle to the guest of the host's most recently started program.
    fn guest(&self, host: HostId) -> GuestHandle {
        self.lock().hosts.get(&host).map(|host| host.guest.clone()).unwrap_or_default()
    }

    /// Runs a health check, probe or hook alongside a host's program. Its output is not logged.
    fn run_check(
        &self,
        host: HostId,
        guest: GuestHandle,
        mut command: Vec<String>,
        prepare: fn(&mut Host, &mut [String]),
    ) -> BoxFuture<'static, CommandOutput> {
        let (spec, exec, policies) = (self.last_spec(host), self.exec, self.policies_of(host));
        let status = self.control.exec(host, move |handle| {
            let mut handle = policies(handle).with_spec(&spec);
            prepare(&mut handle, &mut command);
            Box::pin(async move { run_command::check(&handle, &guest, exec, &spec, command).await })
        });
        Box::pin(async move {
            let ran = status.await;
            ran.flatten().unwrap_or_else(|| CommandOutput::status(NOT_RUNNING))
        })
    }

    /// Returns the spec of the host's most recently started program, without its arguments.
    fn last_spec(&self, host: HostId) -> ProcessSpec {
        let state = self.lock();
        let nothing = || ProcessSpec { files: Files::none(), ..ProcessSpec::default() };
        state.hosts.get(&host).map_or_else(nothing, |host| host.launch.clone())
    }

    /// Applies the host's DNS fault rules to the name server.
    fn apply_dns_rules(&self, host: HostId) {
        if let Some(host) = self.lock().hosts.get(&host) {
            let mut random = SeededRandom::new(self.options.seed, &format!("dns {}", host.address));
            let draw = Box::new(move || random.next());
            self.zone.set_faults(host.address, host.dns.clone(), draw);
        }
    }

    /// Applies the host's HTTP fault rules. Rules without a port apply to every port on which its
    /// program listens.
    fn apply_http_rules(&self, host: HostId) {
        let state = self.lock();
        let Some(known) = state.hosts.get(&host) else {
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
        self.interceptors.set(host, (&name, address), rules);
    }
}

/// Maps a port that is published on all addresses to `localhost`.
fn client_address(published: SocketAddr) -> SocketAddr {
    if published.ip().is_unspecified() {
        SocketAddr::new(Ipv4Addr::LOCALHOST.into(), published.port())
    } else {
        published
    }
}
