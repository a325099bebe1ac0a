//! Records the bytes of the plaintext HTTP/1 requests that commands send, and of their responses.
//!
//! This runs on the simulation thread, so it must not consume entropy, as a `HashMap` does.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;

use squall_engine::HostId;
use squall_engine::observe::{NetworkEvent, NetworkEventKind, SocketOperation};
use squall_host::Mutex;
use squall_record::RunRecord;
use squall_runner::{RunError, RunOptions};
use squall_scenario::ScenarioPlan;

use crate::ContainerExec;
use crate::host_table::HostTable;
use crate::run::{RunHooks, run_plan};

const EXCHANGES_MAX: usize = 1_000;

/// Longer messages are truncated.
const MESSAGE_BYTES_MAX: usize = 128 << 10;

/// The bytes of a request and of its response.
pub type RawExchange = (Vec<u8>, Vec<u8>);

/// Runs a plan, and returns the first exchanges of the hosts that run a command, including those
/// over loopback. The caller must mask the record.
pub fn record_http(
    plan: &ScenarioPlan,
    exec: ContainerExec,
    options: &RunOptions,
) -> Result<(RunRecord, Vec<RawExchange>), RunError> {
    let log = Arc::new(Mutex::new(HttpLog::default()));
    let (hosts, shared) = (log.lock().hosts.clone(), log.clone());
    let observer = Box::new(move |event: &NetworkEvent<'_>| shared.lock().record(event));
    let hooks = RunHooks { observer: Some(observer), hosts, ..RunHooks::default() };
    let record = run_plan(plan, exec, options, Arc::new(()), hooks)?;
    Ok((record, std::mem::take(&mut log.lock().exchanges)))
}

#[derive(Default)]
struct HttpLog {
    hosts: HostTable,
    /// The index of each connection's current exchange, by host and by local and remote address.
    connections: BTreeMap<(HostId, SocketAddr, SocketAddr), Option<usize>>,
    exchanges: Vec<RawExchange>,
}

impl HttpLog {
    fn record(&mut self, event: &NetworkEvent<'_>) {
        let (call, data) = match event.what {
            NetworkEventKind::Call(call) => (call, &[][..]),
            NetworkEventKind::Payload(call, data) => (call, data),
            _ => return,
        };
        let key = (event.host, call.local, call.remote);
        if call.operation == SocketOperation::Connect && self.hosts.runs_command(event.host) {
            self.connections.insert(key, None);
        } else if call.operation == SocketOperation::Close {
            self.connections.remove(&key);
        }
        let Some(current) = self.connections.get_mut(&key) else { return };
        let is_write = call.operation == SocketOperation::Write;
        let first_line = data.split(|byte| *byte == b'\r').next().unwrap_or_default();
        if is_write && (first_line.ends_with(b" HTTP/1.1") || first_line.ends_with(b" HTTP/1.0")) {
            *current = Some(self.exchanges.len()).filter(|index| *index < EXCHANGES_MAX);
            self.exchanges.extend(current.map(|_| RawExchange::default()));
        }
        if let Some((request, response)) = current.map(|index| &mut self.exchanges[index]) {
            let message = if is_write { request } else { response };
            message.extend(data.iter().take(MESSAGE_BYTES_MAX - message.len()));
        }
    }
}
