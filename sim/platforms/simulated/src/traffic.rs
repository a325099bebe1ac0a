//! Observes which hosts send requests to which, and which hosts a request or a value reaches.
//!
//! This runs on the simulation thread, so it must not consume entropy, as a `HashMap` does.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use squall_engine::HostId;
use squall_engine::observe::{
    NetworkEvent, NetworkEventKind, NetworkObserver, PacketKind, SocketOperation,
};
use squall_host::Mutex;
use squall_record::{Name, RunRecord};
use squall_runner::{ProgressListener, RunError, RunOptions};
use squall_scenario::ScenarioPlan;

use crate::ContainerExec;
use crate::failpoints::FileObserver;
use crate::run::{RunHooks, run_plan};
use crate::written::WrittenValues;

/// The TCP traffic of a run. Clones share their state, so a client can read it during the run.
#[derive(Clone, Default)]
pub struct TrafficLog(Arc<Mutex<TrafficState>>);

#[derive(Default)]
struct TrafficState {
    names: BTreeMap<HostId, Name>,
    owners: BTreeMap<IpAddr, Name>,
    /// The open connections, as the addresses of the initiator and of its peer.
    connections: BTreeSet<(SocketAddr, SocketAddr)>,
    calls: BTreeSet<(Name, Name)>,
    servers: BTreeMap<Name, u64>,
    /// The origin of the current trace, followed by the hosts that it has reached.
    trace: Vec<Name>,
    /// The values that the origin of the trace has sent.
    written: WrittenValues,
    holders: BTreeMap<Name, BTreeSet<String>>,
    last_event_ns: u64,
}

impl TrafficLog {
    /// Creates a log that follows the values that consist of one of `prefixes` and a number.
    pub fn new(prefixes: &[&str]) -> Self {
        let written = WrittenValues::new(prefixes.iter().copied());
        Self(Arc::new(Mutex::new(TrafficState { written, ..TrafficState::default() })))
    }

    /// Runs a plan and observes its traffic. The caller must mask the record. `on_second` gets
    /// each virtual second that has traffic.
    pub fn run(
        &self,
        plan: &ScenarioPlan,
        exec: ContainerExec,
        options: &RunOptions,
        progress: Arc<dyn ProgressListener>,
        on_second: impl Fn(u64) + Send + 'static,
    ) -> Result<RunRecord, RunError> {
        let (state, mut last_s) = (self.0.clone(), None::<u64>);
        let observer: NetworkObserver = Box::new(move |event| {
            state.lock().record(event);
            let now_s = event.at_ns / 1_000_000_000;
            if last_s.replace(now_s) != Some(now_s) {
                on_second(now_s);
            }
        });
        let files: Arc<dyn FileObserver> = Arc::new(self.clone());
        let hooks =
            RunHooks { observer: Some(observer), file_writes: Some(files), ..Default::default() };
        run_plan(plan, exec, options, progress, hooks)
    }

    /// Starts a new trace at the host `origin`. A host is reached when the origin, or a host that
    /// was reached earlier, connects or sends a request to it.
    pub fn start_trace(&self, origin: &str) {
        self.0.lock().trace = vec![origin.into()];
    }

    /// Returns the hosts that the current trace has reached, in order.
    pub fn reached(&self) -> Vec<Name> {
        self.0.lock().trace.iter().skip(1).cloned().collect()
    }

    /// Returns the pairs of hosts of which the first sent data on a connection to the second.
    pub fn calls(&self) -> BTreeSet<(Name, Name)> {
        self.0.lock().calls.clone()
    }

    /// Returns the hosts that sent or stored a written value, each with the files that have one.
    pub fn holders(&self) -> BTreeMap<Name, BTreeSet<String>> {
        self.0.lock().holders.clone()
    }

    /// Returns the time of the latest traffic, since the start of the run.
    pub fn last_event(&self) -> Duration {
        Duration::from_nanos(self.0.lock().last_event_ns)
    }

    /// Returns the time at which each host first accepted a connection, in microseconds.
    pub fn servers(&self) -> BTreeMap<Name, u64> {
        self.0.lock().servers.clone()
    }
}

impl FileObserver for TrafficLog {
    fn is_active(&self, _: Duration) -> bool {
        !self.0.lock().written.is_empty()
    }

    fn record_write(&self, _: Duration, host: HostId, path: &str, data: &[u8]) {
        self.0.lock().search(host, Some(path), data);
    }
}

impl TrafficState {
    fn search(&mut self, host: HostId, file: Option<&str>, data: &[u8]) {
        let Some(name) = self.names.get(&host) else { return };
        if self.trace.first() == Some(name) {
            self.written.add(data);
        } else if self.written.occur_in(data) {
            self.holders.entry(name.clone()).or_default().extend(file.map(str::to_owned));
        }
    }

    fn record(&mut self, event: &NetworkEvent<'_>) {
        self.last_event_ns = event.at_ns;
        let packet = match &event.what {
            NetworkEventKind::Address(name, address) => {
                self.owners.insert(*address, (*name).into());
                self.names.insert(event.host, (*name).into());
                return;
            }
            NetworkEventKind::Payload(call, data) if call.operation == SocketOperation::Write => {
                return self.search(event.host, None, data);
            }
            NetworkEventKind::Sent(packet) => packet,
            _ => return,
        };
        let Some(from) = self.names.get(&event.host) else { return };
        let connection = (packet.source, packet.target);
        match packet.kind {
            PacketKind::Syn => drop(self.connections.insert(connection)),
            PacketKind::Data if self.connections.contains(&connection) => {}
            PacketKind::SynAck => {
                self.servers.entry(from.clone()).or_insert(event.at_ns / 1_000);
                return;
            }
            PacketKind::Fin | PacketKind::Reset => {
                self.connections.remove(&connection);
                return;
            }
            _ => return,
        }
        let Some(to) = self.owners.get(&packet.target.ip()).filter(|to| *to != from) else {
            return;
        };
        if packet.kind == PacketKind::Data {
            self.calls.insert((from.clone(), to.clone()));
        }
        if self.trace.contains(from) && !self.trace.contains(to) {
            self.trace.push(to.clone());
        }
    }
}
