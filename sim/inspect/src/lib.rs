//! Observes simulated runs through the hooks of `squall_platform_simulated`.
//!
//! An observed run has the same trace and verdict as any other run of its seed. Observers run on the
//! simulation thread, so they must not consume entropy, as a `HashMap` does.
//!
//! | module | contents |
//! |---|---|
//! | `request_trace` | traces of requests and values, for `squall why` and reports |
//! | `inspect` | packet captures, stacks and core files, for `squall inspect` |
//! | `traffic` | which hosts communicate, for discovery |
//! | `http_log` | the HTTP messages of commands, for discovery |
//! | `written` | recognizes written values in data |

mod http_log;
#[cfg(feature = "inspect")]
mod inspect;
mod request_trace;
mod traffic;
mod written;

pub use http_log::{RawExchange, record_http};
#[cfg(feature = "inspect")]
pub use inspect::{
    CoreRequest, GuestState, GuestStateRequest, Inspection, InspectionRequest, inspect,
};
pub use request_trace::{trace_requests, trace_values};
pub use traffic::TrafficLog;
