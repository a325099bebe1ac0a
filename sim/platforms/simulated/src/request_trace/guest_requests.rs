//! Reconstructs the plaintext HTTP/1 requests of workloads from their socket calls.
//!
//! A workload is a host that runs a command of the scenario, or a guest that never accepts a
//! connection. The requests of servers appear in request traces instead. A request ends with the
//! status line of its response. This runs on the simulation thread, so it must not consume entropy,
//! as a `HashMap` does.

use std::collections::{BTreeMap, BTreeSet};
use std::io::ErrorKind;
use std::net::SocketAddr;

use squall_engine::HostId;
use squall_engine::observe::{
    NetworkEvent, NetworkEventKind, PacketKind, SocketCall, SocketOperation,
};
use squall_record::{Failure, HttpExchange, HttpResult, Name, RequestRecord, RunRecord};

use super::summary::{self, StartLine};
use crate::failpoints::FailpointTable;
use crate::host_table::{DNS_PORT, HostTable};

/// Maximum number of requests whose method and URL are recorded.
const EXCHANGES_MAX: usize = 10_000;

/// The number of bytes of a request that are searched for its `Host` header.
const HEAD_BYTES_MAX: usize = 4096;

pub(crate) struct GuestRequests {
    hosts: HostTable,
    failpoints: FailpointTable,
    names: BTreeMap<HostId, Name>,
    servers: BTreeSet<HostId>,
    /// The connections that may carry HTTP, by host and by local and remote address.
    connections: BTreeMap<(HostId, SocketAddr, SocketAddr), Connection>,
    attempts: Vec<Attempt>,
    /// Where each host sent HTTP. A failure to connect or resolve counts only for these.
    destinations: BTreeSet<(HostId, Destination)>,
}

struct Connection {
    is_established: bool,
    /// The index of the attempt in progress.
    attempt: Option<usize>,
}

struct Attempt {
    host: HostId,
    is_command: bool,
    destination: Destination,
    /// The method and URL, once the request has been written.
    request: Option<(String, String)>,
    sent_us: u64,
    end: Option<(u64, HttpResult)>,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Destination {
    Port(u16),
    Name(String),
}

impl GuestRequests {
    pub(crate) fn new(hosts: HostTable, failpoints: FailpointTable) -> Self {
        let (names, servers, connections, attempts, destinations) = Default::default();
        Self { hosts, failpoints, names, servers, connections, attempts, destinations }
    }

    pub(crate) fn record(&mut self, event: &NetworkEvent<'_>) {
        let (host, at_us) = (event.host, event.at_ns / 1_000);
        match &event.what {
            NetworkEventKind::Address(name, _) => _ = self.names.insert(host, Name::from(*name)),
            NetworkEventKind::Call(call) => self.on_call(host, call, at_us),
            NetworkEventKind::Payload(call, data) => self.on_payload(host, call, data, at_us),
            NetworkEventKind::Delivered(packet) if packet.kind == PacketKind::SynAck => {
                if let Some(it) = self.connections.get_mut(&(host, packet.target, packet.source)) {
                    it.is_established = true;
                }
            }
            NetworkEventKind::Delivered(packet)
                if packet.kind == PacketKind::Datagram && packet.source.port() == DNS_PORT =>
            {
                if let Some(name) = summary::unknown_address(packet.data)
                    && let Some(index) = self.begin(host, Destination::Name(name), at_us)
                {
                    self.attempts[index].end =
                        Some((at_us, HttpResult::Failure(Failure::NoSuchName)));
                }
            }
            _ => {}
        }
    }

    /// Makes the completed requests those of a record that has none. Its checks must have been
    /// evaluated, because they must not see these requests.
    pub(crate) fn add_to(&mut self, record: &mut RunRecord, records_exchanges: bool) {
        if !record.requests.is_empty() {
            return;
        }
        // The simulated handshake continues after a guest has closed its socket. Commands have ended.
        let end = (record.summary.virtual_ms * 1_000, HttpResult::Failure(Failure::Timeout));
        let connecting = self.connections.values().filter(|it| !it.is_established);
        for index in connecting.filter_map(|it| it.attempt) {
            let attempt = &mut self.attempts[index];
            attempt.end = Some(end).filter(|end| attempt.is_command && end.0 > attempt.sent_us);
        }
        for Attempt { host, is_command, destination, request, sent_us, end } in &self.attempts {
            let is_workload = *is_command || !self.servers.contains(host);
            let is_request =
                is_workload && self.destinations.contains(&(*host, destination.clone()));
            let Some(((ended_us, outcome), client)) =
                end.zip(self.names.get(host)).filter(|_| is_request)
            else {
                continue;
            };
            if let Some((method, url)) = request.clone()
                && records_exchanges
                && record.exchanges.len() < EXCHANGES_MAX
            {
                let mut exchange = HttpExchange { method, url, ..HttpExchange::default() };
                match outcome {
                    HttpResult::Status(status) => {
                        exchange.response = Some((status, Default::default()))
                    }
                    failure => exchange.error = Some(failure.to_string()),
                }
                record.exchanges.insert(record.requests.len(), exchange);
            }
            let latency_us = ended_us - sent_us;
            record.requests.push(RequestRecord::new(client.clone(), *sent_us, latency_us, outcome));
        }
        squall_scenario::mask_credentials(&mut record.exchanges);
    }

    /// Adds an attempt and returns its index, if the host may be a workload.
    fn begin(&mut self, host: HostId, destination: Destination, sent_us: u64) -> Option<usize> {
        let is_command = self.hosts.runs_command(host);
        if !is_command && (self.servers.contains(&host) || !self.failpoints.is_guest(host)) {
            return None;
        }
        self.attempts.push(Attempt {
            host,
            is_command,
            destination,
            request: None,
            sent_us,
            end: None,
        });
        Some(self.attempts.len() - 1)
    }

    fn on_call(&mut self, host: HostId, call: &SocketCall, at_us: u64) {
        let key = (host, call.local, call.remote);
        let failure = match call.operation {
            SocketOperation::Read | SocketOperation::Write => return,
            SocketOperation::Accept => {
                self.servers.insert(host);
                return;
            }
            SocketOperation::Connect => {
                let attempt = self.begin(host, Destination::Port(call.remote.port()), at_us);
                if attempt.is_some() {
                    self.connections.insert(key, Connection { is_established: false, attempt });
                }
                return;
            }
            SocketOperation::ReadEnd => Failure::Closed,
            // A close without a task is the exit of the process.
            SocketOperation::Close if call.task.is_some() => Failure::Timeout,
            SocketOperation::Fail(ErrorKind::ConnectionRefused) => Failure::Refused,
            SocketOperation::Fail(ErrorKind::ConnectionReset | ErrorKind::BrokenPipe) => {
                Failure::Reset
            }
            SocketOperation::Fail(ErrorKind::HostUnreachable | ErrorKind::NetworkUnreachable) => {
                Failure::Unreachable
            }
            SocketOperation::Fail(ErrorKind::TimedOut) => Failure::GaveUp,
            SocketOperation::Close | SocketOperation::Fail(_) => Failure::Other,
        };
        if let Some(Connection { is_established, attempt: Some(index) }) =
            self.connections.remove(&key)
        {
            let attempt = &mut self.attempts[index];
            // Clients try each address of `localhost` in turn.
            if attempt.request.is_some() || !(is_established || call.remote.ip().is_loopback()) {
                attempt.end = Some((at_us, HttpResult::Failure(failure)));
            }
        }
    }

    fn on_payload(&mut self, host: HostId, call: &SocketCall, data: &[u8], at_us: u64) {
        let key = (host, call.local, call.remote);
        let Some(mut current) = self.connections.get(&key).map(|it| it.attempt) else { return };
        let is_sent = current.is_some_and(|index| self.attempts[index].request.is_some());
        let is_write = call.operation == SocketOperation::Write;
        match (StartLine::parse(data), current) {
            (Some(StartLine::Request(line)), _) if is_write && !is_sent => {
                let (port, authority) = (Destination::Port(call.remote.port()), authority(data));
                current = current.or_else(|| self.begin(host, port.clone(), at_us));
                if let Some((index, (method, path))) = current.zip(line.split_once(' ')) {
                    let origin = if path.starts_with('/') {
                        format!("http://{authority}")
                    } else {
                        String::new()
                    };
                    self.attempts[index].request = Some((method.to_owned(), origin + path));
                }
                let name =
                    Destination::Name(authority.split(':').next().unwrap_or_default().to_owned());
                self.destinations.extend([(host, port), (host, name)]);
            }
            // Other 1xx responses are followed by the final one.
            (Some(StartLine::Status(status @ (101 | 200..))), Some(index)) if !is_write => {
                self.attempts[index].end = Some((at_us, HttpResult::Status(status)));
                current = None;
            }
            // The first data on the connection belongs to another protocol.
            (_, Some(_)) if !is_sent => {
                self.connections.remove(&key);
            }
            _ => {}
        }
        if let Some(connection) = self.connections.get_mut(&key) {
            connection.attempt = current;
        }
    }
}

/// Returns the value of a request's `Host` header, in lower case.
fn authority(request: &[u8]) -> String {
    let head =
        String::from_utf8_lossy(&request[..request.len().min(HEAD_BYTES_MAX)]).to_lowercase();
    let mut headers = head.lines().take_while(|line| !line.is_empty());
    headers.find_map(|line| line.strip_prefix("host:")).unwrap_or_default().trim().to_owned()
}
