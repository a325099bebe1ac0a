//! Suggests logins, writes and reads by replaying examples. The system starts with empty volumes, so
//! their tokens, cookies and ids are stale.

mod chain;
mod confirmation;
mod exchange;
mod fields;
mod flows;
mod reads;
mod writes;

use std::collections::{BTreeMap, BTreeSet};

use http::Method;

use crate::access::ApiAccess;
use crate::collection::{self, TRIED_MAX, USED_MAX, VerifiedCollection};
use crate::probe::ApiProbe;
use crate::render::{self, WorkloadSource};
use crate::{ApiTransport, DerivedWorkload, ExampleRequest};
use exchange::Exchange;

/// No further write is tried after this number of requests.
const REQUESTS_MAX: usize = 1500;

/// Like [`crate::derive`], for `examples` in recorded order. `known_reads` are paths that work.
pub async fn derive_from_examples(
    origin: &str,
    examples: &[ExampleRequest],
    known_reads: &[String],
    variables: &BTreeMap<String, String>,
    transport: &mut impl ApiTransport,
) -> DerivedWorkload {
    let examples =
        Vec::from_iter(examples.iter().filter_map(|one| Exchange::parse(one, variables)));
    let probe = ApiProbe::new(origin, variables, transport);
    let mut search =
        Search { examples: &examples, known_reads, probe, access: ApiAccess::default() };
    let mut verified: Vec<VerifiedCollection> = Vec::new();
    let (mut untried, mut notes) = (Vec::new(), Vec::new());
    for (position, index) in candidates(&examples).into_iter().enumerate() {
        let step = &examples[index].step;
        // An update could change the items or the user of a verified collection.
        let is_last = step.method != Method::POST || search.access.is_exclusive;
        let is_over = position >= TRIED_MAX || search.probe.request_count > REQUESTS_MAX;
        if is_over || verified.len() >= if is_last { 1 } else { USED_MAX } {
            untried.push(step.name());
            continue;
        }
        match search.learn(index).await {
            Ok(collection) => collection::push(&mut verified, collection),
            Err(reason) => notes.push(format!("{} is not checked: {reason}", step.name())),
        }
    }
    let Search { mut probe, access, .. } = search;
    let collections = collection::retain(verified, untried, &mut probe, &mut notes).await;
    notes.splice(0..0, collections.iter().filter_map(login_note));
    let source = WorkloadSource { name: "the examples", origin, is_strict: false };
    let workload = render::workload(&source, &access, &collections, probe.is_rate_limited, notes);
    DerivedWorkload { anomalies: probe.anomalies, ..workload }
}

struct Search<'a, T> {
    examples: &'a [Exchange],
    known_reads: &'a [String],
    probe: ApiProbe<'a, T>,
    access: ApiAccess,
}

/// Returns the first example of each route that may add an item. Requests with a password or without
/// data count only if there are no others.
fn candidates(examples: &[Exchange]) -> Vec<usize> {
    let mut routes = BTreeSet::new();
    let mut all = Vec::from_iter(0..examples.len());
    all.retain(|index| !examples[*index].is_get() && routes.insert(&examples[*index].route));
    let has_data = |one: &Exchange| !one.step.body.is_null() || one.step.url.contains('?');
    let is_likely = |index: &usize| has_data(&examples[*index]) && !examples[*index].has_password();
    if all.iter().any(is_likely) {
        all.retain(is_likely);
    }
    all.sort_by_key(|index| {
        (examples[*index].step.method != Method::POST, examples[*index].has_id())
    });
    all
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
