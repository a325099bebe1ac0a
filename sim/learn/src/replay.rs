//! Suggests logins, writes and reads by replaying examples. The system starts with empty volumes, so
//! their tokens, cookies and ids are stale.

mod chain;
mod confirmation;
mod deliveries;
mod effects;
mod exchange;
mod fields;
mod flows;
mod reads;
mod references;
#[cfg(test)]
mod tests;
mod usage;
mod writes;

use std::collections::{BTreeMap, BTreeSet};

use http::Method;

use crate::access::ApiAccess;
use crate::collection::{self, NOT_A_CREATION, TRIED_MAX, VerifiedCollection};
use crate::names::is_in;
use crate::probe::{ApiProbe, ProbeResponse};
use crate::step::RequestStep;
use crate::workload::{self, WorkloadSource};
use crate::{ApiTransport, DerivedWorkload, ExampleRequest};
use effects::Omissions;
use exchange::Exchange;
use flows::is_token;
use usage::{Attempt, ExampleUsage};

/// No further write is tried after this number of requests.
const REQUESTS_MAX: usize = 1500;

/// Like [`crate::derive`], for the `given` examples in recorded order. `known_reads` are paths that work.
/// `elsewhere` has the reads at other entry points, each with its origin.
pub async fn derive_from_examples(
    origin: &str,
    given: &[ExampleRequest],
    (known_reads, elsewhere): (&[String], &[(String, ExampleRequest)]),
    variables: &BTreeMap<String, String>,
    transport: &mut impl ApiTransport,
) -> DerivedWorkload {
    let mut all = Vec::from_iter(given.iter().filter_map(|one| Exchange::parse(one, variables)));
    let mut examples =
        Vec::from_iter(all.iter().filter(|it| it.step.method != Method::DELETE).cloned());
    let mut writes = candidates(&examples);
    if let Some(first) = writes.first_mut() {
        *first = add_read_credentials(&mut examples, *first);
    }

    let probe = ApiProbe::new(origin, variables, transport);
    let mut search =
        Search { examples: &examples, known_reads, probe, access: ApiAccess::default() };
    let mut verified: Vec<VerifiedCollection> = Vec::new();
    let mut attempts = BTreeMap::new();
    for (position, index) in writes.into_iter().enumerate() {
        let attempt = match search.reason_to_skip(&examples[index], position, verified.len()) {
            Some(reason) => Attempt::Skipped(reason),
            None => match search.learn(index).await {
                Ok(collection) => {
                    let route = examples[index].route.clone();
                    collection::push(&mut verified, VerifiedCollection { route, ..collection });
                    Attempt::Verified
                }
                Err(reason) => Attempt::Failed(reason),
            },
        };
        attempts.insert(examples[index].route.clone(), attempt);
    }

    // Only a read can show that a GET request adds an item, so a failure needs no note.
    let gets = (0..examples.len()).filter(|at| examples[*at].is_get() && examples[*at].is_given());
    let gets = Vec::from_iter(gets.take(TRIED_MAX));
    let mut write_paths = Vec::new();
    for &index in &gets {
        if gets.len() > 1 && verified.is_empty() {
            verified.extend(search.learn(index).await);
            write_paths.extend(verified.first().map(|_| examples[index].step.url.clone()));
        }
    }

    let mut unchecked = Vec::new();
    let mut collections = collection::retain(verified, &mut search.probe, &mut unchecked).await;

    let other_reads = Vec::from_iter(elsewhere.iter().filter_map(|(origin, read)| {
        Some(RequestStep { origin: Some(origin.clone()), ..Exchange::parse(read, variables)?.step })
    }));
    search.find_deliveries(&mut collections, &other_reads).await;

    all.retain(|it| !write_paths.contains(&it.step.url));
    let mut search = Search { examples: &all, ..search };
    let mut omissions = Omissions::new();
    let flow = if search.probe.is_rate_limited {
        Err("the trials would exceed the rate limit".to_owned())
    } else if search.probe.is_unreliable {
        // The retries of the trials would hide the error.
        Err("a request fails sometimes without a fault".to_owned())
    } else {
        search.learn_flow(&collections, &other_reads, &mut omissions).await
    };
    if let Err(reason) = &flow {
        for VerifiedCollection { route, .. } in &collections {
            omissions.entry(route.clone()).or_insert_with(|| reason.clone());
        }
    }
    let flow = flow.ok();

    let Search { probe, access, .. } = search;
    let usage =
        ExampleUsage::new(given, variables, (&attempts, &omissions), &collections, flow.as_ref());
    unchecked.extend(usage.unchecked);
    let mut read_paths = [usage.read_paths, write_paths.clone()].concat();
    read_paths.extend(elsewhere.iter().filter(|_| flow.is_some()).map(|(_, it)| it.path.clone()));

    let notes = collections.iter().filter_map(login_note).collect();
    let source = WorkloadSource { name: "the examples", origin, is_strict: false };
    let found = (&collections[..], Vec::from_iter(flow));
    let workload =
        workload::build(&source, &access, found, probe.is_rate_limited, notes, unchecked);
    DerivedWorkload { anomalies: probe.anomalies, write_paths, read_paths, ..workload }
}

struct Search<'a, T> {
    examples: &'a [Exchange],
    known_reads: &'a [String],
    probe: ApiProbe<'a, T>,
    access: ApiAccess,
}

impl<T: ApiTransport> Search<'_, T> {
    /// Returns why a write is not tried after `tried` others, of which some are `verified`.
    fn reason_to_skip(&self, write: &Exchange, tried: usize, verified: usize) -> Option<String> {
        // An update could change the items or the user of a verified collection.
        if verified > 0 && write.step.method != Method::POST {
            Some(NOT_A_CREATION.to_owned())
        } else if verified > 0 && !is_likely(write) {
            Some(usage::UNLIKELY.to_owned())
        } else if self.probe.request_count > REQUESTS_MAX {
            Some(format!("the earlier examples needed more than {REQUESTS_MAX} requests"))
        } else {
            collection::limit(tried, verified, self.access.is_exclusive)
        }
    }
}

/// Returns the first example of each route that may add an item. Requests with a password or without
/// data count only if there are no others.
fn candidates(examples: &[Exchange]) -> Vec<usize> {
    let mut routes = BTreeSet::new();
    let mut all = Vec::from_iter(0..examples.len());
    all.retain(|index| !examples[*index].step.is_read() && routes.insert(&examples[*index].route));
    all.retain(|index| !effects::is_delete(&examples[*index]));
    if all.iter().any(|index| is_likely(&examples[*index])) {
        all.retain(|index| is_likely(&examples[*index]));
    }
    all.sort_by_key(|index| {
        (examples[*index].step.method != Method::POST, examples[*index].has_id())
    });
    all
}

fn is_likely(write: &Exchange) -> bool {
    (!write.step.body.is_null() || write.step.url.contains('?')) && !write.has_password()
}

/// If a later read has credentials that the write at `index` lacks, as after a sign-up, inserts a copy
/// of the write with them after any login. Returns the index of the write to verify.
fn add_read_credentials(examples: &mut Vec<Exchange>, index: usize) -> usize {
    let write = &examples[index];
    let read = examples[index..].iter().rfind(|one| one.step.is_read() && one.is_given());
    let Some(read) = read.map(|one| &one.step) else { return index };
    let mut step = write.step.clone();
    let missing = read.headers.iter().filter(|(name, value)| {
        let is_credential = is_in("authorization cookie", name) || value.starts_with(['<', '$']);
        (is_credential || (name.starts_with("x-") && is_token(value)))
            && write.step.header(name).is_none()
    });
    step.headers.extend(missing.cloned());
    step.basic_auth = step.basic_auth.or(read.basic_auth.clone());
    if step == write.step {
        return index;
    }
    let position = examples.iter().rposition(|one| !one.step.is_read()).unwrap_or(index) + 1;
    examples.insert(position, Exchange::new(step, ProbeResponse::default()));
    position
}

fn login_note(collection: &VerifiedCollection) -> Option<String> {
    let steps = collection.login.iter().chain(&collection.write.preceding);
    let steps = Vec::from_iter(steps.map(|step| {
        let values = step.captures.iter().map(|(name, _)| format!(" (for `{name}`)"));
        format!("{}{}", step.name(), String::from_iter(values))
    }));
    (!steps.is_empty())
        .then(|| format!("write-{} first sends {}", collection.name, steps.join(", ")))
}
