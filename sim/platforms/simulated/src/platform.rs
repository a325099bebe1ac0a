//! Implements the runner's [`Platform`] on top of the engine's `Control`.
//!
//! | module | contents |
//! |---|---|
//! | `hosts` | the hosts of containers, for the control planes |
//! | `network` | container networks, published ports and NetworkPolicies |
//! | `process` | programs, commands, signals and shells |
//! | `faults` | power loss, DNS and HTTP rules, and the activity of a fault's target |

mod faults;
mod hosts;
mod network;
mod process;

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::{Arc, MutexGuard, OnceLock};
use std::time::Duration;

use futures::future::{BoxFuture, FutureExt};
use squall_container::HostManager;
use squall_container::dns::{self, DnsZone};
use squall_container::hosts::{ContainerExit, HostId, HostSignal, NetworkAttachment};
use squall_engine::{Control, HostSpec};
use squall_fault::dns::{DnsEffect, DnsRule};
use squall_fault::http::HttpRule;
use squall_fault::{HostFault, Link, RuleHit, disk};
use squall_guest::{GuestHandle, SandboxCache};
use squall_host::launch::BoxError;
use squall_host::{Files, Host, Mutex, ProcessSpec, Program};
use squall_record::dump::ProcessStacks;
use squall_record::{ActivityTrigger, Contact, Event};
use squall_runner::journal::Journal;
use squall_runner::platform::{
    ArmedFailpoint, CommandFuture, ContainerCommand, FailpointRequest, Platform, SystemFuture,
};
use squall_scenario::file::{self, Scenario, ScenarioStep};
use tokio::sync::{Notify, oneshot};

use crate::ContainerExec;
use crate::call_spans::CallSpans;
use crate::calls::CallTracker;
use crate::computation::Computations;
use crate::contacts::ContactLog;
use crate::failpoints::FailpointTable;
use crate::guests::GuestTable;
use crate::host_table::HostTable;
use crate::http::Interceptors;
use crate::policy_net::PolicyEnforcer;
use crate::startup::StartupTimes;

/// Address prefix of hosts outside the system: RFC 2544's range, which manifests should not use.
const OUTSIDE: [u8; 2] = [198, 18];

pub(super) struct SimulatedPlatform {
    pub(super) control: Control,
    exec: ContainerExec,
    journal: Arc<Journal>,
    pub(super) options: PlatformOptions,
    zone: Arc<DnsZone>,
    /// The real address behind [`NameResolution::server`].
    nameserver: SocketAddr,
    state: Arc<Mutex<State>>,
    interceptors: Interceptors,
    host_added: Arc<Notify>,
    sandbox_cache: Arc<SandboxCache>,
    policies: OnceLock<Arc<PolicyEnforcer>>,
    pub(super) contacts: Arc<Mutex<ContactLog>>,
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
    pub(super) hosts: HostTable,
    pub(super) guests: GuestTable,
    pub(super) call_spans: CallSpans,
    pub(super) calls: Option<CallTracker>,
}

#[derive(Default)]
struct State {
    hosts: BTreeMap<HostId, HostState>,
    /// The hosts that can reach published ports, with their addresses.
    clients: Vec<(HostId, IpAddr)>,
    published: BTreeMap<SocketAddr, Vec<SocketAddr>>,
    /// Virtual addresses and their backends.
    balanced: BTreeMap<SocketAddr, Vec<SocketAddr>>,
    outside_count: u16,
    /// The hosts that are powered off. `waiting` holds the tasks that wait for their power to
    /// return.
    powered_off: BTreeSet<HostId>,
    waiting: Vec<(HostId, oneshot::Sender<()>)>,
}

struct HostState {
    name: Arc<str>,
    address: IpAddr,
    attachment: NetworkAttachment,
    /// The host whose network stack this host uses, which may be itself.
    network: HostId,
    /// The spec of the most recently started program, used for `exec` commands.
    spec: ProcessSpec,
    /// The guest of the most recently started program.
    guest: GuestHandle,
    /// The ports on which the most recently started program listens.
    listens: Vec<u16>,
    /// The exit status with which the program last failed.
    status: i32,
    /// The host's HTTP fault rules, which also apply to programs started later.
    http: Vec<HttpRule>,
    /// The host's DNS fault rules, which persist across address changes.
    dns: Vec<DnsRule>,
}

impl HostState {
    /// Creates a host that uses the network stack of `network`, which may be itself.
    fn new(name: &str, address: IpAddr, network: HostId) -> Self {
        Self {
            name: name.into(),
            address,
            attachment: NetworkAttachment::Anywhere,
            network,
            spec: ProcessSpec { files: Files::none(), ..ProcessSpec::default() },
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
        let contacts =
            Arc::new(Mutex::new(ContactLog::new(control.clone(), options.hosts.clone())));
        let log = contacts.clone();
        let errors = journal.clone();
        let observer =
            move |client, name: &str| log.lock().record_unknown_name(client, name, &errors);
        let zone = Arc::new(DnsZone::new(options.names.caching, Some(Box::new(observer))));
        let mut state = State::default();
        let (host, address) = state.add_server(&control, "dns");
        let nameserver = SocketAddr::new(address, options.names.server.port());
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
            host_added: Arc::default(),
            sandbox_cache: Arc::default(),
            policies: OnceLock::new(),
            contacts,
        }
    }

    /// Starts a server on a new host outside the system, and returns the host and its address.
    pub(super) fn start_outside(
        &self,
        name: &str,
        serve: impl FnOnce(Host) -> BoxFuture<'static, Result<(), BoxError>> + Send + 'static,
    ) -> (HostId, IpAddr) {
        let (host, address) = self.lock().add_server(&self.control, name);
        self.control.start(host, move |host, _| serve(host));
        (host, address)
    }

    /// Records the contacts with a server outside the system, so that an exit can be attributed to
    /// a fault on the links to that server.
    pub(super) fn record_contacts_with(&self, server: HostId) {
        self.contacts.lock().add_server(server);
    }

    /// Returns the host of a client, or of another host outside the system.
    pub(super) fn client(&self, name: &str) -> Option<HostId> {
        let state = self.lock();
        let mut clients = state.clients.iter().map(|(client, _)| *client);
        clients.find(|client| state.hosts.get(client).is_some_and(|host| &*host.name == name))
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
        (!is_shared && one.attachment.reaches(&other.attachment))
            .then_some((one.network, other.network))
    }

    fn set_power(&mut self, host: HostId, on: bool) {
        if !on {
            self.powered_off.insert(host);
            return;
        }
        self.powered_off.remove(&host);
        for (_, sender) in self.waiting.extract_if(.., |(waiting_host, _)| *waiting_host == host) {
            let _ = sender.send(()); // the receiver may have been dropped
        }
    }

    /// Adds a host for a server outside the system.
    fn add_server(&mut self, control: &Control, name: &str) -> (HostId, IpAddr) {
        let address = self.next_outside();
        let spec =
            HostSpec { name: name.to_owned(), addresses: vec![address], ..HostSpec::default() };
        (control.add_host(spec), address)
    }

    fn next_outside(&mut self) -> IpAddr {
        self.outside_count += 1;
        let [high, low] = self.outside_count.to_be_bytes();
        IpAddr::from([OUTSIDE[0], OUTSIDE[1], high, low])
    }
}

impl Platform for SimulatedPlatform {
    fn network_of(&self, host: HostId) -> HostId {
        let state = self.lock();
        state.hosts.get(&host).map_or(host, |it| it.network)
    }

    fn now(&self) -> Duration {
        self.control.now()
    }

    fn is_simulated(&self) -> bool {
        true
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
        self.start_command(host, command)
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
        let host_added = self.host_added.clone();
        Box::pin(async move { host_added.notified().await })
    }

    fn faulted_packets(&self, from: HostId, to: HostId) -> u64 {
        self.control.faulted_packets(from, to)
    }

    fn contacts(&self) -> Option<BTreeSet<Contact>> {
        Some(self.contacts.lock().all())
    }

    fn calls(&self) -> Vec<squall_check::impact::CallSpan> {
        self.options.call_spans.all()
    }

    fn take_recent_calls(
        &self,
        names: &BTreeMap<HostId, String>,
    ) -> Vec<squall_runner::call_inventory::ObservedCall> {
        self.options.calls.as_ref().map(|calls| calls.take_recent(names)).unwrap_or_default()
    }

    fn take_transfers(&self) -> Option<Vec<squall_runner::platform::DataTransfer>> {
        Some(self.contacts.lock().take_transfers())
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

    fn reset(&self, a: HostId, b: HostId, hit: &RuleHit) {
        if let Some((a, b)) = self.lock().ends(a, b) {
            self.control.reset_connections(a, b, hit.clone());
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

    fn arm_failpoint(&self, request: FailpointRequest) -> Result<ArmedFailpoint, String> {
        let armed = self.options.failpoints.arm(request);
        let record = self.activity_recorder();
        let hit = armed.hit.inspect(move |hit| {
            record(hit.host, ActivityTrigger::Failpoint(hit.description.clone()));
        });
        Ok(ArmedFailpoint { hit: Box::pin(hit), ..armed })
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
            let changes = targets.map(|host| host.guest.damage(&damage, seed, &all));
            let changes = changes.collect::<Result<Vec<_>, _>>()?;
            if changes.is_empty() {
                Err("there is no such container".to_owned())
            } else {
                Ok(changes)
            }
        })
    }

    fn set_fault(&self, host: HostId, fault: HostFault) {
        match fault {
            HostFault::Stress(stressors) => self.control.set_stress(host, stressors),
            HostFault::Disk(rules) => self.control.set_disk(host, rules),
            HostFault::Clock(skew) => self.control.set_clock(host, skew),
            HostFault::Http(rules) => {
                self.change(host, |host| host.http = rules);
                self.apply_http_rules(host);
            }
            HostFault::Dns(rules) => {
                if rules.iter().any(|rule| rule.effect == DnsEffect::Unresponsive) {
                    self.zone.init_unresponsive_host(|| self.start_unresponsive_host());
                }
                self.change(host, |host| host.dns = rules);
                self.apply_dns_rules(host);
            }
        }
    }
}
