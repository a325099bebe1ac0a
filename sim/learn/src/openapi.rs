//! Suggests logins, writes and reads from an OpenAPI document.
//!
//! | module | purpose |
//! |---|---|
//! | `find` | locates the document on a server |
//! | `document`, `schema` | read OpenAPI 3.0, 3.1 and Swagger 2.0, one operation at a time |
//! | `body`, `pattern` | generate values from schemas |
//! | `auth`, `credentials` | find a way to log in |
//! | `writes`, `references`, `reads` | find writes, and reads that return all of them |
//! | `flow` | finds the updates and the delete of a written item |
//!
//! Out of scope: multipart bodies, collections below another item, and logins
//! that need a browser, an email or a CSRF token.

mod auth;
mod body;
mod credentials;
mod document;
mod find;
mod flow;
mod pattern;
mod reads;
mod references;
mod schema;
#[cfg(test)]
mod tests;
mod writes;

use std::collections::BTreeMap;

pub use body::{MARKER_PREFIXES, PASSWORD as GENERATED_PASSWORD};
pub use document::ApiDocument;
pub use find::find;

use crate::probe::ApiProbe;
use crate::workload::{self, WorkloadSource};
use crate::{ApiTransport, DerivedWorkload};

/// Returns the clients that worked against the system. `variables` are the project's environment
/// variables, which may contain credentials.
///
/// Writes to the system, and sleeps for up to five minutes, so it is meant for a simulated run.
pub async fn derive(
    document: &ApiDocument,
    variables: &BTreeMap<String, String>,
    transport: &mut impl ApiTransport,
) -> DerivedWorkload {
    let mut probe = ApiProbe::new(&document.origin, variables, transport);
    let mut notes = Vec::new();
    let candidates = writes::candidates(document);
    let access = auth::authenticate(document, &candidates, &mut probe, &mut notes).await;
    let mut unchecked = Vec::new();
    let (collections, flows) =
        writes::verify_all(document, &candidates, &access, &mut probe, &mut unchecked).await;
    let source =
        WorkloadSource { name: &document.source, origin: &document.origin, is_strict: true };
    let workload = workload::build(
        &source,
        &access,
        (&collections, flows),
        probe.is_rate_limited,
        notes,
        unchecked,
    );
    DerivedWorkload { anomalies: probe.anomalies, ..workload }
}
