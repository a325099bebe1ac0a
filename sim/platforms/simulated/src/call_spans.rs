//! Records when each call between two hosts was open, and when its callee served it.

use std::collections::BTreeMap;
use std::sync::Arc;

use squall_check::impact::{CallSpan, NEVER};
use squall_engine::observe::{NetworkEventKind, SocketOperation};
use squall_host::Mutex;

use crate::call_log::{CallEnd, LoggedEvent};
use crate::protocol::DNS_PORT;

/// Maximum number of calls of a run. With more, none is reported.
const CALLS_MAX: usize = 1_000_000;

/// The calls by their id. Clones share their state.
#[derive(Clone, Default)]
pub(crate) struct CallSpans(Arc<Mutex<BTreeMap<u64, CallSpan>>>);

impl CallSpans {
    pub(crate) fn record(&self, event: &LoggedEvent<'_>) {
        let (NetworkEventKind::Call(socket), Some(call)) = (&event.network.what, event.call) else {
            return;
        };
        if call.caller == call.callee || call.server.port() == DNS_PORT {
            return;
        }

        let at_us = event.network.at_ns / 1_000;
        let mut spans = self.0.lock();
        if spans.len() == CALLS_MAX {
            return;
        }
        let span = spans.entry(call.id).or_insert_with(|| CallSpan {
            caller: call.caller.clone(),
            callee: call.callee.clone(),
            open_us: at_us..NEVER,
            has_response: false,
            served_us: NEVER..NEVER,
            answered_us: NEVER,
        });

        let served_us = &mut span.served_us;
        match (event.is_caller, socket.operation, call.end) {
            (true, _, Some((end_us, end))) => {
                span.open_us.end = end_us;
                span.has_response = end == CallEnd::Responded;
            }
            (false, SocketOperation::Read, _) => served_us.start = at_us.min(served_us.start),
            (
                false,
                SocketOperation::Write | SocketOperation::Close | SocketOperation::Fail(_),
                _,
            ) if served_us.start != NEVER => {
                served_us.end = at_us.min(served_us.end);
                if socket.operation == SocketOperation::Write {
                    span.answered_us = at_us.min(span.answered_us);
                }
            }
            _ => {}
        }
    }

    /// See [`Platform::calls`](squall_runner::platform::Platform::calls).
    pub(crate) fn all(&self) -> Vec<CallSpan> {
        let spans = self.0.lock();
        if spans.len() < CALLS_MAX { spans.values().cloned().collect() } else { Vec::new() }
    }
}
