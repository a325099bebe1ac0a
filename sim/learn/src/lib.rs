//! Derives a workload from an OpenAPI document or from example requests: clients that log in, write
//! uniquely marked items and read them back for the `set` checker.
//!
//! Both only suggest requests. Each one is sent to the system without faults, and only those that
//! worked become scenario text.
//!
//! | module | purpose |
//! |---|---|
//! | [`source`] | reads examples from curl commands, HAR files and recorded traffic |
//! | `openapi` | suggests requests from an OpenAPI document |
//! | `example`, `replay` | suggest requests from examples |
//! | `step`, `probe` | request templates, and sending them |
//! | `json`, `names`, `url` | search responses, classify names, and resolve links |
//! | `access` | how clients authenticate |
//! | `collection`, `read_back` | verify that a read returns every write |
//! | `status` | finds the field that shows that an item is finished |
//! | `render` | writes the scenario text |

#[cfg(test)]
#[macro_use]
extern crate squall_test_harness;

mod access;
mod collection;
mod example;
mod json;
mod names;
mod openapi;
mod probe;
mod read_back;
mod render;
mod replay;
pub mod source;
mod status;
mod step;
mod url;

#[cfg(test)]
test_main!();

pub use collection::{ProbeActivity, WRITES_PER_SAMPLE};
pub use example::{ExampleRequest, ExampleResponse};
pub use openapi::{ApiDocument, GENERATED_PASSWORD, MARKER_PREFIXES, derive, find};
pub use replay::derive_from_examples;

/// Sends requests to the system under test.
pub trait ApiTransport: Send {
    /// Sends a request with an absolute URI. Follows no redirects, and has its own deadline.
    fn send(
        &mut self,
        request: http::Request<Vec<u8>>,
    ) -> impl Future<Output = Result<http::Response<Vec<u8>>, String>> + Send;

    /// Reports the client's activity, which lasts until the next call.
    fn start_activity(&mut self, _: ProbeActivity) {}
}

/// Scenario text: YAML list items, indented by two spaces. Contains no secret values.
#[derive(Clone, Debug, Default, serde::Serialize, serde::Deserialize)]
pub struct DerivedWorkload {
    /// Clients that change nothing.
    pub read_clients: String,
    /// Clients that write, or that register a user.
    pub write_clients: String,
    pub invariants: String,
    /// The write and the read of each collection, as in `POST /orders`.
    pub collections: Vec<(String, String)>,
    /// The names of the clients whose writes `invariants` check.
    pub writers: Vec<String>,
    /// The names of the idle clients whose users write at the same time.
    pub concurrent_writers: Vec<String>,
    /// The paths of the GET examples that add items, and so are not suitable as other load.
    #[serde(skip)]
    pub write_paths: Vec<String>,
    /// The paths of the GET examples that the clients send.
    #[serde(skip)]
    pub read_paths: Vec<String>,
    /// The requests that the clients do not send, or whose effect `invariants` do not check.
    pub unchecked: Vec<squall_record::UncheckedRequest>,
    /// What was derived.
    pub notes: Vec<String>,
    /// Writes that were lost or duplicated without any fault.
    pub anomalies: Vec<String>,
}
