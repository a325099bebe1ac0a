//! Machines, cables and names, over the engine's control.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::{Arc, MutexGuard};
use std::time::Duration;

use futures::future::{BoxFuture, TryFutureExt};
use squall_cluster::Machine;
use squall_cluster::dns::{self, DnsZone};
use squall_cluster::machine::{
    MachineExit, MachineSignal, NetworkPlace, NodeId, NodeSpec, ResolverOptions, SharedFolder,
};
use squall_engine::{Control, HostId, HostMount, HostSpec, JoinSpec, SeededRandom};
use squall_fault::cpu::CpuModel;
use squall_fault::{Link, MachineFault, disk, dns as names, http};
use squall_guest::Console;
use squall_host::command::CommandOutput;
use squall_host::launch::{chain, status};
use squall_host::{Files, Launch, Loaded, Mutex};
use squall_record::{Event, State as Seen};
use tokio::sync::{Notify, oneshot};

use super::commands;
use super::http::Interceptors;
use crate::ContainerExec;
use squall_stage::journal::Journal;
use squall_stage::world::{MachineUsage, WorldControl};
use squall_story::file;

/// Hosts outside the system live in RFC 2544's range, which no manifest should use.
const OUTSIDE: [u8; 2] = [198, 18];
/// An SSD in a data centre: a sync takes 1.3 ms on average in IBM's example of a disk that is fast
/// enough for etcd (fio with `--fdatasync=1`, median 0.8 ms, p99 2.4 ms), and SATA passes 500 MB/s;
/// any other operation ends in the page cache. The size is ours: more than a run writes.
const DISK: disk::DiskSpeed = disk::DiskSpeed {
    operation: Duration::from_micros(20),
    sync: Duration::from_millis(1),
    bytes_per_second: Some(500_000_000),
    capacity_bytes: 8 << 30,
};
/// A volume that machines share: the same disk behind a file server, which answers after the 0.5 ms of a
/// round trip in a data centre (Dean, "Numbers Everyone Should Know") over 1 Gbit/s.
const SHARED: disk::DiskSpeed = disk::DiskSpeed {
    operation: Duration::from_micros(520),
    sync: Duration::from_micros(1_500),
    bytes_per_second: Some(125_000_000),
    ..DISK
};
/// Measured on 10 µs of work; docs/src/cpu.md says how.
const COMPUTING_SPREAD: f64 = 0.3;
/// What a shell shows for a command that could not run, because the container does not.
const NOT_RUNNING: i32 = 137;

pub(super) struct SimulatedWorld {
    control: Control,
    exec: ContainerExec,
    journal: Arc<Journal>,
    cpu: file::CpuSettings,
    zone: Arc<DnsZone>,
    /// Where machines look for names, and who is there.
    nameserver: (SocketAddr, SocketAddr),
    state: Arc<Mutex<State>>,
    interceptors: Interceptors,
    added: Arc<Notify>,
    seed: u64,
}

#[derive(Default)]
struct State {
    nodes: BTreeMap<NodeId, Node>,
    /// Those who see published ports, with their addresses.
    clients: Vec<(HostId, IpAddr)>,
    published: BTreeMap<SocketAddr, Vec<SocketAddr>>,
    /// Virtual addresses, and who is behind them.
    balanced: BTreeMap<SocketAddr, Vec<SocketAddr>>,
    outside: u16,
    /// Machines without power, and who waits for news of their processes.
    dark: BTreeSet<NodeId>,
    waiting: Vec<(NodeId, oneshot::Sender<()>)>,
}

struct Node {
    name: Arc<str>,
    address: IpAddr,
    place: NetworkPlace,
    /// The machine whose network it has; itself, if that is its own.
    network: NodeId,
    /// What its program was started with last, for commands beside it.
    launch: Launch,
    /// Whether others have files of it, too.
    shares_files: bool,
    /// The ports that the program which was started last listens on.
    listens: Vec<u16>,
    /// The status with which it has failed.
    status: i32,
    /// What befalls HTTP messages, also of programs that are started later.
    http: Vec<http::HttpRule>,
    /// What befalls its questions for names, whatever its address.
    dns: Vec<names::DnsRule>,
}

impl Node {
    /// On the network of a machine, which may be itself.
    fn new(name: &str, address: IpAddr, network: NodeId) -> Self {
        Self {
            name: name.into(),
            address,
            place: NetworkPlace::Anywhere,
            network,
            launch: Launch { files: Files::none(), ..Launch::default() },
            shares_files: false,
            listens: Vec::new(),
            status: 0,
            http: Vec::new(),
            dns: Vec::new(),
        }
    }
}

/// How names are looked up in a system.
pub(super) struct NameResolution {
    /// The address at which every machine has its name server.
    pub(super) server: SocketAddr,
    /// For how long answers may be kept.
    pub(super) keeping: dns::DnsCaching,
}

impl Default for NameResolution {
    /// Docker's embedded name server, which every container has at this address.
    fn default() -> Self {
        Self {
            server: SocketAddr::new(Ipv4Addr::new(127, 0, 0, 11).into(), 53),
            keeping: dns::DnsCaching::default(),
        }
    }
}

impl SimulatedWorld {
    pub(super) fn new(
        control: Control,
        exec: ContainerExec,
        journal: Arc<Journal>,
        cpu: file::CpuSettings,
        names: NameResolution,
        seed: u64,
    ) -> Self {
        let zone = Arc::new(DnsZone::new(names.keeping));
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
            control,
            exec,
            journal,
            cpu,
            zone,
            nameserver: (names.server, nameserver),
            state: Arc::new(Mutex::new(state)),
        }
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
        state.nodes.insert(own, Node::new(&name, address, own));
        self.added.notify_one();
        host
    }

    /// Puts a machine where it reaches only whom it should.
    fn settle(&self, own: HostId, address: IpAddr, place: NetworkPlace) {
        if place == NetworkPlace::Host {
            self.show_published(own, address);
        }
        let mut state = self.lock();
        for (other, node) in &state.nodes {
            if !node.place.reaches(&place) {
                let cut = Link { is_cut: true, ..Link::default() };
                self.control.set_link(own, host(*other), cut);
                self.control.set_link(host(*other), own, cut);
            }
        }
        if place != NetworkPlace::Anywhere {
            self.zone.set_place(address, place.clone());
        }
        if let Some(node) = state.nodes.get_mut(&NodeId(own.0)) {
            node.place = place;
        }
    }

    /// Lets a host see the published ports, now and from now on.
    fn show_published(&self, client: HostId, address: IpAddr) {
        let mut state = self.lock();
        for (from, to) in &state.published {
            self.show((client, address), *from, to);
        }
        state.clients.push((client, address));
    }

    /// A port of its own needs no way there.
    fn show(&self, (client, own): (HostId, IpAddr), from: SocketAddr, to: &[SocketAddr]) {
        if to.iter().all(|to| to.ip() != own) {
            self.control.route(client, from, Some(to.to_vec()));
        }
    }

    fn processor(&self, limit: Option<f64>) -> CpuModel {
        CpuModel { cores: self.cpu.cores, limit, poll: self.cpu.poll, spread: COMPUTING_SPREAD }
    }

    fn name(&self, node: NodeId) -> Arc<str> {
        self.lock().nodes.get(&node).map_or_else(|| "?".into(), |node| node.name.clone())
    }

    /// Changes what is known of a machine, if it is there.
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
    /// What to wait for before a process on this machine can be heard of; `None` if it can be now.
    fn news_of(&mut self, node: NodeId) -> Option<oneshot::Receiver<()>> {
        if !self.dark.contains(&node) {
            return None;
        }
        let (sender, receiver) = oneshot::channel();
        self.waiting.push((node, sender));
        Some(receiver)
    }

    /// The machines between which there is a link that can be changed, if there is one.
    fn ends(&self, from: NodeId, to: NodeId) -> Option<(NodeId, NodeId)> {
        let (Some(one), Some(other)) = (self.nodes.get(&from), self.nodes.get(&to)) else {
            return Some((from, to));
        };
        let is_shared = one.network == other.network && from != to;
        (!is_shared && one.place.reaches(&other.place)).then_some((one.network, other.network))
    }

    fn set_power(&mut self, node: NodeId, on: bool) {
        if !on {
            self.dark.insert(node);
            return;
        }
        self.dark.remove(&node);
        for (_, waiting) in self.waiting.extract_if(.., |(dark, _)| *dark == node) {
            let _ = waiting.send(()); // whoever asked may have stopped waiting
        }
    }

    fn next_outside(&mut self) -> IpAddr {
        self.outside += 1;
        let [high, low] = self.outside.to_be_bytes();
        IpAddr::from([OUTSIDE[0], OUTSIDE[1], high, low])
    }
}

impl Machine for SimulatedWorld {
    fn add_node(&self, spec: NodeSpec) -> NodeId {
        let ResolverOptions { search, ndots } = spec.resolver;
        let address = spec.address.into();
        let host = HostSpec {
            name: spec.name,
            search,
            ndots,
            cpu: Some(self.processor(spec.cpu_limit)),
            disk_of: spec.volumes.map(|of| (host(of.from), of.folders)),
            ..HostSpec::default()
        };
        let node = self.add_host(host, address);
        self.settle(node, address, spec.place);
        let node = NodeId(node.0);
        self.misname(node); // whoever had the address before it
        node
    }

    fn join_node(&self, node: NodeId, name: &str, cpu_limit: Option<f64>) -> NodeId {
        let spec = JoinSpec {
            name: name.to_owned(),
            cpu: Some(self.processor(cpu_limit)),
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
        self.control.keep_on_disk(host(node), keep.to_vec());
    }

    fn mount(&self, node: NodeId, folder: &str, shared: &SharedFolder) {
        let mount = HostMount {
            folder: folder.to_owned(),
            volume: shared.volume.clone(),
            inside: shared.inside.clone(),
            speed: Some(SHARED),
        };
        self.control.mount(host(node), mount);
        self.change(node, |node| node.shares_files = true);
    }

    fn set_address(&self, node: NodeId, address: Ipv4Addr) {
        let address = address.into();
        self.control.readdress(host(node), address);
        self.change(node, |node| {
            node.address = address;
            self.zone.set_place(address, node.place.clone());
        });
        self.misname(node);
    }

    fn last_words(&self, node: NodeId) -> String {
        self.journal.last_words(&self.name(node))
    }

    fn bind(&self, node: NodeId, folder: &str, of: NodeId, inside: &str) {
        self.control.bind(host(node), folder, host(of), inside);
    }

    fn start(&self, node: NodeId, program: &Loaded, launch: &Launch) {
        let files: Vec<_> = launch.files.all().collect();
        if !files.is_empty() {
            self.control.bring(host(node), files);
        }
        self.change(node, |node| {
            node.launch = Launch {
                env: launch.env.clone(),
                files: launch.files.clone(),
                image: launch.image.clone(),
                working_dir: launch.working_dir.clone(),
                ..Launch::default()
            };
            let listens = program.facts.listens.iter();
            node.listens = listens.map(|(address, _)| address.port()).collect();
        });
        self.intercept(node);
        let (program, launch, exec) = (program.clone(), launch.clone(), self.exec);
        let state = self.state.clone();
        self.control.start(host(node), move |host, shutdown| {
            let host = host.launched(&launch);
            let env = launch.env;
            let commands = commands::ContainerCommands { host: host.clone(), env, exec };
            let running = program.start(host.with_commands(commands), shutdown);
            Box::pin(running.inspect_err(move |error| {
                if let Some(node) = state.lock().nodes.get_mut(&node) {
                    node.status = status(&**error);
                }
            }))
        });
    }

    fn signal(&self, node: NodeId, signal: MachineSignal) {
        match signal {
            MachineSignal::Terminate => self.control.terminate(host(node)),
            MachineSignal::Kill => self.control.kill(host(node)),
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
            // A machine without power tells nobody how its process ended.
            let news = state.lock().news_of(node);
            if let Some(news) = news {
                let _ = news.await; // a world that ends meanwhile is not news either
            }
            match exit {
                squall_engine::ProcessExit::Returned(Ok(())) => MachineExit::Status(0),
                squall_engine::ProcessExit::Returned(Err(error)) => {
                    if !error.is_empty() {
                        journal.happened(control.now(), &name, Event::ProcessFailed(error));
                    }
                    let state = state.lock();
                    MachineExit::Status(state.nodes.get(&node).map_or(1, |node| node.status))
                }
                squall_engine::ProcessExit::Killed => MachineExit::Killed,
            }
        })
    }

    fn exec(&self, node: NodeId, command: Vec<String>) -> BoxFuture<'static, CommandOutput> {
        self.run(node, self.launched(node), command)
    }

    fn ask(&self, node: NodeId, command: Vec<String>) -> BoxFuture<'static, CommandOutput> {
        self.run(node, Launch { image: None, ..self.launched(node) }, command)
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
        let from = outside(from);
        let mut state = self.lock();
        for client in &state.clients {
            self.show(*client, from, &to);
        }
        state.published.insert(from, to);
    }

    fn unpublish(&self, from: SocketAddr) {
        let from = outside(from);
        let mut state = self.lock();
        state.published.remove(&from);
        for (client, _) in &state.clients {
            self.control.route(*client, from, None);
        }
    }

    fn set_name(&self, name: &str, addresses: Vec<IpAddr>) {
        self.zone.set(name, addresses);
    }

    fn observed(&self, state: Seen) {
        self.journal.observed(self.control.now(), state);
    }

    fn note(&self, node: NodeId, event: Event) {
        let now = self.control.now();
        self.journal.happened(now, &self.name(node), event);
    }

    fn tell(&self, who: &str, message: String) {
        let now = self.control.now();
        self.journal.happened(now, who, Event::Note(message));
    }
}

impl WorldControl for SimulatedWorld {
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
        self.show_published(client, address);
        NodeId(client.0)
    }

    fn start_client(&self, client: NodeId, program: &Loaded) {
        self.start(client, program, &Launch::default());
    }

    fn stop_client(&self, client: NodeId) {
        self.signal(client, MachineSignal::Terminate);
    }

    fn client_exit(&self, client: NodeId) -> BoxFuture<'static, MachineExit> {
        self.exit(client)
    }

    fn machines_changed(&self) -> BoxFuture<'static, ()> {
        let added = self.added.clone();
        Box::pin(async move { added.notified().await })
    }

    fn knows_what_is_met(&self) -> bool {
        true
    }

    fn met(&self, from: NodeId, to: NodeId) -> u64 {
        self.control.met(host(from), host(to))
    }

    fn used(&self, node: NodeId) -> MachineUsage {
        let used = self.control.used(host(self.network_of(node)));
        let shares_files = self.lock().nodes.get(&node).is_some_and(|it| it.shares_files);
        MachineUsage {
            asked: used.asked,
            // What it writes, others read at any time.
            answered: if shares_files { Some(self.now()) } else { used.answered },
            was_server: self.control.used(host(node)).was_server,
        }
    }

    fn set_link(&self, from: NodeId, to: NodeId, link: Link) {
        if let Some((from, to)) = self.lock().ends(from, to) {
            self.control.set_link(host(from), host(to), link);
        } else if link.is_cut {
            let message = format!("nothing lies between it and {}", self.name(to));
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

    fn set_fault(&self, node: NodeId, fault: MachineFault) {
        match fault {
            MachineFault::Stress(stressors) => self.control.set_stress(host(node), stressors),
            MachineFault::Disk(rules) => self.control.set_disk(host(node), rules),
            MachineFault::Clock(skew) => self.control.set_clock(host(node), skew),
            MachineFault::Http(rules) => {
                self.change(node, |node| node.http = rules);
                self.intercept(node);
            }
            MachineFault::Dns(rules) => {
                self.change(node, |node| node.dns = rules);
                self.misname(node);
            }
        }
    }
}

impl SimulatedWorld {
    /// The machine of a client, or another one outside the system.
    pub(super) fn client(&self, name: &str) -> Option<NodeId> {
        let state = self.lock();
        let mut clients = state.clients.iter().map(|(client, _)| NodeId(client.0));
        clients.find(|client| {
            let node = state.nodes.get(client);
            node.is_some_and(|node| &*node.name == name)
        })
    }

    /// A shell beside a machine's program. The error is a sentence for the user.
    pub(super) fn shell_beside(
        &self,
        node: NodeId,
        console: Console,
    ) -> BoxFuture<'static, Result<(), String>> {
        let launch = self.launched(node);
        let shell = self.control.run_beside(host(node), move |host| {
            let shell = squall_guest::shell(host.launched(&launch), launch, console);
            Box::pin(async move { shell.await.map_err(|error| chain(&error)) })
        });
        Box::pin(async move {
            let gone = || Err("its program does not run now, or has ended meanwhile".to_owned());
            shell.await.unwrap_or_else(gone)
        })
    }

    /// A shell with the network of a client's machine.
    pub(super) fn shell_on_client(
        &self,
        client: NodeId,
        console: Console,
    ) -> BoxFuture<'static, Result<(), String>> {
        let own = host(self.join_node(client, &self.name(client), None));
        self.control.start(own, move |host, _| {
            let shell = squall_guest::shell(host, Launch::default(), console);
            Box::pin(async move { Ok(shell.await?) })
        });
        let exit = self.control.exit(own);
        Box::pin(async move {
            match exit.await {
                squall_engine::ProcessExit::Returned(result) => result,
                squall_engine::ProcessExit::Killed => {
                    Err("its machine has lost its power".to_owned())
                }
            }
        })
    }

    /// Runs a command beside a machine's program.
    fn run(
        &self,
        node: NodeId,
        launch: Launch,
        command: Vec<String>,
    ) -> BoxFuture<'static, CommandOutput> {
        let exec = self.exec;
        let status = self.control.run_beside(host(node), move |host| {
            let host = host.launched(&launch);
            Box::pin(async move {
                match launch.image.clone() {
                    Some(image) => squall_guest::exec(host, launch, image, command).await,
                    None => exec(&host, &launch.env, &command).await,
                }
            })
        });
        Box::pin(async move {
            let ran = status.await;
            ran.unwrap_or_else(|| CommandOutput::status(NOT_RUNNING))
        })
    }

    /// What a machine's program was started with last, but for its arguments.
    fn launched(&self, node: NodeId) -> Launch {
        let state = self.lock();
        let nothing = || Launch { files: Files::none(), ..Launch::default() };
        state.nodes.get(&node).map_or_else(nothing, |node| node.launch.clone())
    }

    /// Has the name server answer the machine as its rules want it.
    fn misname(&self, node: NodeId) {
        if let Some(node) = self.lock().nodes.get(&node) {
            let mut random = SeededRandom::new(self.seed, &format!("dns {}", node.address));
            let draw = Box::new(move || random.next());
            self.zone.set_faults(node.address, node.dns.clone(), draw);
        }
    }

    /// Has the rules for HTTP at the ports on which the machine's program listens.
    fn intercept(&self, node: NodeId) {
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

/// A port published on every address is asked for as `localhost`.
fn outside(published: SocketAddr) -> SocketAddr {
    if published.ip().is_unspecified() {
        SocketAddr::new(Ipv4Addr::LOCALHOST.into(), published.port())
    } else {
        published
    }
}
