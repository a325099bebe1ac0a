//! Derives a workload from an OpenAPI document: clients that log in, write uniquely marked items and
//! read them back for the `set` checker.
//!
//! The document only suggests requests. Each one is sent to the system without faults, and only
//! those that worked become scenario text.
//!
//! | module | purpose |
//! |---|---|
//! | [`source`] | reads examples from curl commands, HAR files and recorded traffic |
//! | `find` | locates the document on a server |
//! | `document`, `schema` | read OpenAPI 3.0, 3.1 and Swagger 2.0, one operation at a time |
//! | `body`, `pattern` | generate values from schemas |
//! | `step`, `probe`, `json` | request templates, sending them, and searching responses |
//! | `auth`, `credentials` | find a way to log in |
//! | `collection`, `references`, `read_back` | find writes, and reads that return all of them |
//! | `render` | writes the scenario text |
//!
//! Out of scope: updates and deletes, multipart bodies, collections below another item, and logins
//! that need a browser, an email or a CSRF token.

mod auth;
mod body;
mod collection;
mod credentials;
mod document;
mod example;
mod find;
mod json;
mod pattern;
mod probe;
mod read_back;
mod references;
mod render;
mod schema;
pub mod source;
mod step;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

pub use body::MARKER_PREFIXES;
pub use document::ApiDocument;
pub use example::{ExampleRequest, ExampleResponse};
pub use find::find;

/// Sends requests to the system under test.
pub trait ApiTransport: Send {
    /// Sends a request with an absolute URI. Follows no redirects, and has its own deadline.
    fn send(
        &mut self,
        request: http::Request<Vec<u8>>,
    ) -> impl Future<Output = Result<http::Response<Vec<u8>>, String>> + Send;
}

/// Scenario text: YAML list items, indented by two spaces. Contains no secret values.
#[derive(Clone, Debug, Default, serde::Serialize, serde::Deserialize)]
pub struct DerivedWorkload {
    /// Clients that change nothing.
    pub read_clients: String,
    /// Clients that write, or that register a user.
    pub write_clients: String,
    /// The phases that read the writes back. They must be the last ones.
    pub final_phase: String,
    pub invariants: String,
    /// The names of the clients whose writes `invariants` check.
    pub writers: Vec<String>,
    /// The names of the idle clients whose users write at the same time.
    pub concurrent_writers: Vec<String>,
    /// The names of the idle clients that read the writes back.
    pub readers: Vec<String>,
    /// What was derived, and what was left out.
    pub notes: Vec<String>,
    /// Writes that were lost or duplicated without any fault.
    pub anomalies: Vec<String>,
}

/// Returns the clients that worked against the system. `variables` are the project's environment
/// variables, which may contain credentials.
///
/// Writes to the system, and sleeps for up to five minutes, so it is meant for a simulated run.
pub async fn derive(
    document: &ApiDocument,
    variables: &BTreeMap<String, String>,
    transport: &mut impl ApiTransport,
) -> DerivedWorkload {
    let mut probe = probe::ApiProbe::new(&document.origin, variables, transport);
    let mut notes = Vec::new();
    let candidates = collection::candidates(document);
    let access = auth::authenticate(document, &candidates, &mut probe, &mut notes).await;
    let collections =
        collection::verify_all(document, &candidates, &access, &mut probe, &mut notes).await;
    let workload = render::workload(document, &access, &collections, probe.is_rate_limited, notes);
    DerivedWorkload { anomalies: probe.anomalies, ..workload }
}
