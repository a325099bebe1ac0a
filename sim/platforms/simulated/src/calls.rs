//! Divides TCP streams into calls, logs them, and fires the failpoints on them.
//!
//! A call is what the initiator of a connection writes until the peer writes, and its response is
//! what the peer then writes. Requests that are pipelined belong to the first one. A greeting or a
//! `100 Continue` is not a response. This runs on the simulation thread, so it must not consume
//! entropy, as a `HashMap` does.
//!
//! A failpoint holds a message when it arrives at a container's socket. [`crate::call_log`] cannot
//! be used for that: it sees a message only after it was read, and does not distinguish containers
//! that share a network stack.
//!
//! | module | contents |
//! |---|---|
//! | `name` | names the requests of one connection |
//! | `shape` | removes the values from paths, keys and SQL |

mod name;
mod shape;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use futures::future::{BoxFuture, FutureExt, join_all};
use squall_engine::HostId;
use squall_engine::tap::{HoldEnd, ReceivedData, StreamTap};
use squall_host::Mutex;
use squall_runner::call_inventory::ObservedCall;
use squall_runner::call_name::{CallName, has_effect};
use squall_runner::platform::{FailpointHit, HeldCall};
use squall_scenario::file::{CallMessage, FailpointEvent};
use tokio::sync::oneshot;

use crate::failpoints::FailpointTable;
use crate::protocol::StartLine;
use name::{CallNamer, ServedContext};

/// Maximum number of distinct calls per served request whose repetition is detected.
const CAUSED_MAX: usize = 100;

/// Maximum number of recent calls that are retained.
const RECENT_MAX: usize = 10_000;

/// Follows the calls on all connections. Clones share their state.
#[derive(Clone)]
pub(crate) struct CallTracker(Arc<Mutex<TrackerState>>);

#[derive(Default)]
struct TrackerState {
    failpoints: FailpointTable,
    /// By caller, its address, and callee.
    connections: BTreeMap<(HostId, SocketAddr, HostId), Connection>,
    /// The HTTP requests without a response, by callee and call number.
    served: BTreeMap<(HostId, u64), ServedRequest>,
    count: u64,
    /// The calls that got a response, if the run needs them.
    log: Option<Vec<Call>>,
    /// The last of those calls, from the first use of [`CallTracker::take_recent`].
    recent: Option<VecDeque<Call>>,
}

#[derive(Default)]
struct Connection {
    namer: CallNamer,
    /// The start of a request that is too short to be named.
    head: Vec<u8>,
    /// The call that awaits its response.
    call: Option<Call>,
}

struct ServedRequest {
    caller: HostId,
    name: String,
    /// The names of the calls that the host made while it served only this request.
    caused: BTreeSet<CallName>,
}

#[derive(Clone)]
struct Call {
    number: u64,
    caller: HostId,
    callee: HostId,
    name: CallName,
    at: Duration,
    serves_itself: bool,
}

impl CallTracker {
    pub(crate) fn new(failpoints: FailpointTable, has_log: bool) -> Self {
        let log = has_log.then(Vec::new);
        Self(Arc::new(Mutex::new(TrackerState { failpoints, log, ..TrackerState::default() })))
    }

    pub(crate) fn tap(&self) -> StreamTap {
        let state = self.0.clone();
        Box::new(move |at, received: &ReceivedData| {
            let mut state = state.lock();
            let (message, call) = state.receive(at, received)?;
            let hold = state.fire(message, &call);
            if message == CallMessage::Response && call.caller != call.callee {
                state.log.iter_mut().for_each(|log| log.push(call.clone()));
                if let Some(recent) = &mut state.recent {
                    recent.drain(..recent.len().saturating_sub(RECENT_MAX));
                    recent.push_back(call);
                }
            }
            hold
        })
    }

    /// Returns the logged calls between the hosts that `names` has.
    pub(crate) fn take_log(&self, names: &BTreeMap<HostId, String>) -> Vec<ObservedCall> {
        named(self.0.lock().log.take().unwrap_or_default(), names)
    }

    /// Like [`Self::take_log`], for the calls since the previous use.
    pub(crate) fn take_recent(&self, names: &BTreeMap<HostId, String>) -> Vec<ObservedCall> {
        named(self.0.lock().recent.replace(VecDeque::new()).unwrap_or_default().into(), names)
    }
}

fn named(calls: Vec<Call>, names: &BTreeMap<HostId, String>) -> Vec<ObservedCall> {
    let named =
        calls.into_iter().filter_map(|Call { caller, callee, name, at, serves_itself, .. }| {
            let caller = names.get(&caller)?.clone();
            let callee = names.get(&callee)?.clone();
            Some(ObservedCall { at, caller, callee, name, serves_itself })
        });
    named.collect()
}

impl TrackerState {
    /// Returns the message that this data begins or, for a request, makes possible to name.
    fn receive(&mut self, at: Duration, received: &ReceivedData) -> Option<(CallMessage, Call)> {
        let &ReceivedData { sender, receiver, client, is_request, is_first, ref data } = received;
        let (caller, callee) = if is_request { (sender, receiver) } else { (receiver, sender) };
        let key = (caller, client, callee);

        // An initiator's first bytes end any earlier connection from the same port.
        if (data.is_empty() || (is_request && is_first))
            && let Some(ended) = self.connections.remove(&key)
            && let Some(call) = &ended.call
        {
            self.served.remove(&(callee, call.number));
            // The response can follow the end of the caller's stream.
            if is_request && data.is_empty() {
                self.connections.insert(key, ended);
            }
        }
        if data.is_empty() {
            return None;
        }

        if !is_request {
            let connection = self.connections.get_mut(&key)?;
            if matches!(StartLine::parse(data), Some(StartLine::Status(100 | 102..=199))) {
                return None;
            }
            connection.head.clear();
            let call = connection.call.take()?;
            self.served.remove(&(callee, call.number));
            return Some((CallMessage::Response, call));
        }

        let connection = self.connections.entry(key).or_default();
        if connection.call.is_some() {
            return None;
        }
        connection.head.extend_from_slice(data);
        let context = served_context(&self.served, caller);
        let mut name = connection.namer.name(&connection.head, &context)?;
        if context.is_alone
            && has_effect(&name.message)
            && let Some(ServedRequest { caused, .. }) =
                self.served.get_mut(&(caller, context.number))
            && caused.len() < CAUSED_MAX
            && !caused.insert(name.clone())
        {
            let separator = if name.after.is_empty() { "" } else { ", " };
            name.after = format!("{}{separator}{}", name.message, name.after);
        }

        self.count += 1;
        let serves_itself = context.is_local;
        let call = Call { number: self.count, caller, callee, name, at, serves_itself };
        if let Some(name) = name::http(&std::mem::take(&mut connection.head)) {
            let request = ServedRequest { caller, name, caused: BTreeSet::new() };
            self.served.insert((callee, call.number), request);
        }
        connection.call = Some(call.clone());
        Some((CallMessage::Request, call))
    }

    /// Fires the failpoints that are due. The future completes when all have released the message.
    fn fire(&self, message: CallMessage, call: &Call) -> Option<BoxFuture<'static, HoldEnd>> {
        let due = self.failpoints.on_call(|request| {
            let FailpointEvent::Call(filter) = &request.event else { return false };
            filter.message == message
                && call.caller != call.callee
                && request.scope.hosts.contains(&call.caller)
                && request.scope.peers.as_ref().is_none_or(|peers| peers.contains(&call.callee))
                && filter.name.as_ref().is_none_or(|pattern| call.name.matches(pattern))
        });
        if due.is_empty() {
            return None;
        }
        let holds = due.into_iter().map(|sender| {
            let (release, released) = oneshot::channel();
            let (reset, mut was_reset) = oneshot::channel();
            // An unreceived hit is dropped, which releases the message.
            let _ = sender.send(FailpointHit {
                host: call.caller,
                description: format!("before the {message} of `{}`", call.name.message),
                release,
                call: Some(HeldCall { callee: call.callee, reset }),
            });
            released.map(move |_| was_reset.try_recv().is_ok())
        });
        let end = |resets: Vec<bool>| {
            if resets.contains(&true) { HoldEnd::Reset } else { HoldEnd::Deliver }
        };
        Some(join_all(Vec::from_iter(holds)).map(end).boxed())
    }
}

/// Returns the HTTP request that a host is serving. Requests from the host itself, such as health
/// checks, count only if there are no others.
fn served_context(served: &BTreeMap<(HostId, u64), ServedRequest>, host: HostId) -> ServedContext {
    let open = served.range((host, 0)..=(host, u64::MAX));
    let is_local = open.clone().all(|(_, it)| it.caller == host);
    let open = Vec::from_iter(open.filter(|(_, it)| is_local || it.caller != host));
    let Some(&(&(_, number), _)) = open.last() else { return ServedContext::default() };
    let names = BTreeSet::from_iter(open.iter().map(|(_, it)| it.name.as_str()));
    // Naming a pair keeps two requests distinct if each overlaps another container's health check.
    let request = if names.len() <= 2 {
        Vec::from_iter(names).join(" and ")
    } else {
        "several requests".to_owned()
    };
    ServedContext { number, request, is_local, is_alone: open.len() == 1 }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the messages that are recognized in the data between pairs of hosts. The host with
    /// the lower number is the initiator.
    fn messages(all: &[(u32, u32, &str)]) -> Vec<String> {
        let mut state = TrackerState::default();
        let found = all.iter().filter_map(|data| receive(&mut state, data));
        let text = |(message, Call { name, .. }): (CallMessage, Call)| {
            format!("{message} {} ({})", name.message, name.during)
        };
        found.map(text).collect()
    }

    fn receive(
        state: &mut TrackerState,
        &(sender, receiver, data): &(u32, u32, &str),
    ) -> Option<(CallMessage, Call)> {
        let received = ReceivedData {
            sender: HostId(sender),
            receiver: HostId(receiver),
            client: "10.0.0.1:40000".parse().unwrap(),
            is_request: sender < receiver,
            is_first: false,
            data: data.to_owned().into(),
        };
        state.receive(Duration::ZERO, &received)
    }

    #[test]
    fn state_of_a_connection_is_removed_when_it_ends() {
        let request = (1, 2, "GET /a HTTP/1.1\r\n");
        let response = (2, 1, "HTTP/1.1 200 OK\r\n");
        let caller_end = (1, 2, "");
        let callee_end = (2, 1, "");
        for all in [
            [request, response, caller_end, (2, 1, "body")],
            [request, caller_end, response, callee_end],
            [request, response, request, callee_end],
        ] {
            let mut state = TrackerState::default();
            assert!(all.iter().filter_map(|data| receive(&mut state, data)).count() >= 2);
            assert!(state.connections.is_empty() && state.served.is_empty(), "{all:?}");
        }
    }

    #[test]
    fn greetings_interim_responses_and_further_parts_are_not_messages() {
        let all = messages(&[
            (2, 1, "220 ready\r\n"),
            (1, 2, "PO"),
            (1, 2, "ST /a HTTP/1.1\r\n"),
            (1, 2, "Expect: 100-continue\r\n\r\n"),
            (2, 1, "HTTP/1.1 100 Continue\r\n\r\n"),
            (1, 2, "GET /body HTTP/1.1\r\n"),
            (2, 1, "HTTP/1.1 200 OK\r\n\r\n"),
            (2, 1, "body"),
        ]);
        assert_eq!(all, ["request POST /a ()", "response POST /a ()"]);
    }

    #[test]
    fn call_that_is_repeated_for_one_request_is_distinct() {
        let request = (1, 2, "GET /a HTTP/1.1\r\n");
        let response = (2, 1, "HTTP/1.1 200 OK\r\n");
        let ping = (2, 3, "PING\r\n");
        let pong = (3, 2, "PONG\r\n");
        let mut state = TrackerState::default();
        let all = [request, ping, pong, ping, pong, response, request, ping];
        let calls = all.iter().filter_map(|data| receive(&mut state, data));
        let pings = calls.filter(|it| it.0 == CallMessage::Request && it.1.name.message == "PING");
        assert_eq!(Vec::from_iter(pings.map(|it| it.1.name.after)), ["", "PING", ""]);
    }

    #[test]
    fn context_is_the_request_that_the_caller_is_serving() {
        let ping = (3, 4, "PING\r\n");
        let pong = (4, 3, "PONG\r\n");
        let first = (1, 3, "GET /a HTTP/1.1\r\n");
        let second = (2, 3, "GET /b HTTP/1.1\r\n");
        let response = (3, 1, "HTTP/1.1 200 OK\r\n");
        let abort = (2, 3, "");
        let mut all = messages(&[first, ping, pong, second, ping, pong, response, abort, ping]);
        all.retain(|it| it.starts_with("request PING"));
        let expected = ["GET /a", "GET /a and GET /b", ""].map(|it| format!("request PING ({it})"));
        assert_eq!(all, expected);
    }
}
