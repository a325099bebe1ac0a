//! Derives a workload from an OpenAPI document or from example requests: clients that log in, write
//! uniquely marked items and read them back for the `set` checker.
//!
//! Both only suggest requests. Each one is sent to the system without faults, and only those that
//! worked become clients.
//!
//! | module | purpose |
//! |---|---|
//! | [`source`] | reads examples from curl commands, Postman collections, HAR files and recorded traffic |
//! | `openapi` | suggests requests from an OpenAPI document |
//! | `example`, `replay` | suggest requests from examples |
//! | `step`, `probe` | request templates, and sending them |
//! | `json`, `names`, `url` | search responses, classify names, and resolve links |
//! | `access` | how clients authenticate |
//! | `collection`, `read_back` | verify that a read returns every write |
//! | `flow` | the requests whose effects are checked |
//! | `status` | finds the fields that an item keeps, and the one that shows that it is finished |
//! | `workload` | selects the clients and invariants for the verified requests |
//! | `client`, `invariant` | their serializable forms, and the conversion to those of a scenario |

#[cfg(test)]
#[macro_use]
extern crate squall_test_harness;

mod access;
mod client;
mod collection;
mod example;
mod flow;
mod invariant;
mod json;
mod names;
mod openapi;
mod probe;
mod read_back;
mod replay;
pub mod source;
mod status;
mod step;
mod url;
mod workload;

#[cfg(test)]
test_main!();

use squall_host::Diagnostics;
use squall_scenario::Scenario;
use squall_scenario::file::client::check_all;
use squall_yaml::FileProblems;

pub use client::DerivedClient;
pub use collection::{ProbeActivity, WRITES_PER_SAMPLE};
pub use example::{ExampleRequest, ExampleResponse};
pub use invariant::{DerivedInvariant, KeptFields};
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

/// The derived clients and invariants, and what they cover. Contains no secret values.
#[derive(Clone, Debug, Default, serde::Serialize, serde::Deserialize)]
pub struct DerivedWorkload {
    /// Clients that change nothing.
    pub read_clients: Vec<DerivedClient>,
    /// Clients that write, or that register a user.
    pub write_clients: Vec<DerivedClient>,
    pub invariants: Vec<DerivedInvariant>,
    /// They apply only to a scenario that starts in another version.
    #[serde(default)]
    pub kept_fields: Vec<KeptFields>,
    /// The write and the read of each collection, as in `POST /orders`.
    pub collections: Vec<(String, String)>,
    /// The writes whose effects one of `write_clients` checks.
    #[serde(default)]
    pub flow_writes: Vec<String>,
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

impl DerivedWorkload {
    /// Returns true if an invariant or a client checks a write.
    pub fn checks_writes(&self) -> bool {
        !self.invariants.is_empty() || !self.flow_writes.is_empty()
    }

    /// Returns `base` with its clients and invariants replaced by the derived ones. The clients
    /// that change nothing are first.
    ///
    /// # Errors
    ///
    /// Fails if a scenario file cannot express one of the requests.
    pub fn apply_to(&self, base: Scenario) -> Result<Scenario, Diagnostics> {
        let mut problems = FileProblems::new(base.file.clone());
        let mut clients = Vec::new();
        let kept = self
            .kept_fields
            .iter()
            .filter(|it| base.system.version.is_some() && !it.fields.is_empty());
        let readers = kept.clone().flat_map(|it| &it.reader);
        for client in self.read_clients.iter().chain(&self.write_clients).chain(readers) {
            clients.extend(problems.check(0, client.to_scenario()));
        }
        // An omitted client would cause further errors about the variables that it collects.
        if problems.is_empty() {
            check_all(&clients, &mut problems);
        }
        let clients = problems.finish(Some(clients))?;

        let invariants =
            self.invariants.iter().cloned().map(Into::into).chain(kept.map(Into::into)).collect();
        let mut scenario = Scenario { clients, invariants, ..base };
        scenario.bind_invariants()?;
        Ok(scenario)
    }
}
