//! Records the bytes of the plaintext HTTP/1 requests that commands send, and of their responses.

use std::collections::BTreeMap;
use std::sync::Arc;

use squall_engine::observe::{NetworkEventKind, SocketOperation};
use squall_host::Mutex;
use squall_platform_simulated::ContainerExec;
use squall_platform_simulated::hooks::{LoggedEvent, RunHooks, run_plan};
use squall_record::RunRecord;
use squall_runner::{RunError, RunOptions};
use squall_scenario::ScenarioPlan;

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
    let exchanges = Arc::new(Mutex::new(BTreeMap::new()));
    let shared = exchanges.clone();
    let observer = Box::new(move |event: &LoggedEvent<'_>| record(&mut shared.lock(), event));
    let hooks = RunHooks { observer: Some(observer), ..RunHooks::default() };
    let record = run_plan(plan, exec, options, Arc::new(()), hooks)?;
    Ok((record, std::mem::take(&mut *exchanges.lock()).into_values().collect()))
}

/// Adds a payload to the exchange that has the id of its call.
fn record(exchanges: &mut BTreeMap<u64, RawExchange>, event: &LoggedEvent<'_>) {
    let NetworkEventKind::Payload(socket, data) = event.network.what else { return };
    let Some(call) = event.call.filter(|call| event.is_caller && call.is_command) else { return };
    let is_write = socket.operation == SocketOperation::Write;
    let first_line = data.split(|byte| *byte == b'\r').next().unwrap_or_default();
    let is_request = first_line.ends_with(b" HTTP/1.1") || first_line.ends_with(b" HTTP/1.0");
    if is_write && is_request && exchanges.len() < EXCHANGES_MAX {
        exchanges.entry(call.id).or_default();
    }
    if let Some((request, response)) = exchanges.get_mut(&call.id) {
        let message = if is_write { request } else { response };
        message.extend(data.iter().take(MESSAGE_BYTES_MAX - message.len()));
    }
}
