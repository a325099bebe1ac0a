//! Finds collections in the document, and a request that adds an item to each.

use std::collections::BTreeMap;

use http::Method;
use serde_json::Value;
use squall_record::UncheckedRequest;

use super::auth::generated_post;
use super::body::{self, BodyStyle, is_expiry};
use super::document::{ApiOperation, ApiParameter};
use super::references::{References, parameter_name};
use super::{flow, reads};
use crate::access::ApiAccess;
use crate::collection::{self, NOT_A_CREATION, VerifiedCollection};
use crate::flow::EffectFlow;
use crate::json::{scalars, to_text};
use crate::names::{is_idempotency_key, is_in, words};
use crate::probe::{ApiProbe, ProbeResponse};
use crate::read_back::WrittenItems;
use crate::step::RequestStep;
use crate::url::encode;
use crate::{ApiDocument, ApiTransport};

/// Last segments that name an action on a collection, as in `POST /items/create`.
const CREATE_WORDS: &str = "create add new";
const LIST_WORDS: &str = "list all";

/// Names of collections whose items are credentials.
const CREDENTIAL_WORDS: &str = "login logout token session auth";

/// A POST operation, and the GET operations that may return its items.
pub(crate) struct CollectionCandidate<'a> {
    pub(crate) create: &'a ApiOperation,
    pub(crate) lists: Vec<&'a ApiOperation>,
    /// The operation that returns one item.
    pub(crate) item: Option<&'a ApiOperation>,
    name: String,
}

impl CollectionCandidate<'_> {
    /// Returns true for an operation other than POST on one item of the collection.
    pub(super) fn is_on_item(&self, operation: &ApiOperation) -> bool {
        let mut path = resource(operation, "");
        operation.method != Method::POST
            && path.pop().is_some_and(|last| last == "{}")
            && path == resource(self.create, CREATE_WORDS)
    }
}

/// Returns the possible collections in document order. Those of users come last.
pub(crate) fn candidates(document: &ApiDocument) -> Vec<CollectionCandidate<'_>> {
    let reads: Vec<(&ApiOperation, Vec<String>)> =
        document.with_method(Method::GET).map(|read| (read, resource(read, LIST_WORDS))).collect();
    let creates = document.with_method(Method::POST).filter(|create| create.body.is_some());
    let candidates = creates.filter_map(|create| {
        let path = resource(create, CREATE_WORDS);
        let last = path.last().filter(|last| *last != "{}" && !is_in(CREDENTIAL_WORDS, last))?;
        let lists = reads.iter().filter(|(_, other)| *other == path).map(|(read, _)| *read);
        let item =
            reads.iter().find(|(_, other)| other.split_last() == Some((&"{}".to_owned(), &path)));
        let name = create.segments().into_iter().rfind(|segment| singular(segment) == *last);
        Some(CollectionCandidate {
            create,
            lists: lists.collect(),
            item: item.map(|(read, _)| *read),
            name: words(name.unwrap_or("items")).join("-"),
        })
    });
    let mut candidates: Vec<_> =
        candidates.filter(|one| !one.lists.is_empty() || one.item.is_some()).collect();
    candidates.sort_by_cached_key(|one| {
        (one.create.has_password(), one.create.path.matches('{').count(), one.lists.is_empty())
    });
    candidates
}

/// Returns a form of a name that is the same for its singular and its plural.
pub(crate) fn singular(name: &str) -> String {
    let name = words(name).concat();
    match name.strip_suffix("ies") {
        Some(stem) => format!("{stem}y"),
        None if is_in("login logout token tokens session sessions auth", &name) => {
            name.trim_end_matches('s').to_owned()
        }
        None => name.trim_end_matches(['e', 's']).to_owned(),
    }
}

/// Returns the collections that can be checked and their flows, and adds the other writes of the document to `unchecked`.
pub(crate) async fn verify_all(
    document: &ApiDocument,
    candidates: &[CollectionCandidate<'_>],
    access: &ApiAccess,
    probe: &mut ApiProbe<'_, impl ApiTransport>,
    unchecked: &mut Vec<UncheckedRequest>,
) -> (Vec<VerifiedCollection>, Vec<EffectFlow>) {
    let name = |operation| document.name(operation);
    let mut sources = BTreeMap::new();
    let mut verified: Vec<VerifiedCollection> = Vec::new();
    for (index, candidate) in candidates.iter().enumerate() {
        let result = match collection::limit(index, verified.len(), access.is_exclusive) {
            Some(reason) => Err(reason),
            None if candidate.create.has_password() && !verified.is_empty() => {
                Err("a write with a password is slow, and is sent only if no other works".into())
            }
            None => verify(document, candidate, access, probe).await,
        };
        match result {
            Ok((collection, references)) => {
                let route = name(candidate.create);
                sources.insert(route.clone(), (candidate, references));
                collection::push(&mut verified, VerifiedCollection { route, ..collection });
            }
            Err(reason) => unchecked.push(UncheckedRequest::new(name(candidate.create), reason)),
        }
    }
    let retained = collection::retain(verified, probe, unchecked).await;

    let mut flows = Vec::new();
    let mut updates = Vec::from_iter(
        document.operations.iter().filter(|it| ![Method::GET, Method::POST].contains(&it.method)),
    );
    // Hashing passwords is too slow for the trials, and they would exceed a rate limit.
    for collection in retained.iter().filter(|it| !it.is_slow) {
        let (candidate, references) = &sources[&collection.route];
        if !probe.is_rate_limited
            && let Some((flow, sent)) = flow::derive(
                document,
                (candidate, collection),
                (access, references),
                probe,
                unchecked,
            )
            .await
        {
            updates.retain(|it| !sent.iter().any(|other| std::ptr::eq(*it, *other)));
            flows.push(flow);
        }
    }

    let others = document.with_method(Method::POST).filter(|post| {
        !is_in(CREDENTIAL_WORDS, &singular(&post.last_segment()))
            && candidates.iter().all(|it| it.create.path != post.path)
    });
    let reason = "Squall found no body for it, or no read of its items, in the document; pass it to `--request`, with the requests that it needs";
    unchecked.extend(others.map(|it| UncheckedRequest::new(name(it), reason)));
    unchecked.extend(updates.into_iter().map(|it| UncheckedRequest::new(name(it), NOT_A_CREATION)));
    (retained, flows)
}

/// Returns the segments of a path in a form that is the same for all operations on a collection.
fn resource(operation: &ApiOperation, actions: &str) -> Vec<String> {
    let mut segments = operation.segments();
    segments.pop_if(|last| is_in(actions, last));
    let normalize =
        |segment| parameter_name(segment).map_or_else(|| singular(segment), |_| "{}".to_owned());
    segments.into_iter().map(normalize).collect()
}

async fn verify(
    document: &ApiDocument,
    candidate: &CollectionCandidate<'_>,
    access: &ApiAccess,
    probe: &mut ApiProbe<'_, impl ApiTransport>,
) -> Result<(VerifiedCollection, References), String> {
    let session = probe.log_in(&access.login).await?;
    let references =
        References::resolve(document, candidate.create, (access, &session), probe).await?;
    let mut session = references.session.clone();
    let (write, first) =
        first_write(document, candidate.create, access, &references, probe).await?;
    if scalars(&first.json).iter().any(|(path, value)| is_expiry(path.key()) && !value.is_null()) {
        return Err("its items expire".to_owned());
    }
    let mut items = WrittenItems::new(&write.body, first)?;
    let is_slow = candidate.create.has_password();
    collection::fill(&references.login, &write, is_slow, &mut items, &mut session, probe).await?;
    let read_back =
        reads::choose(document, candidate, access, &references, &items, &mut session, probe)
            .await?;
    // Another session must be able to add an item and read all of them.
    let name = candidate.name.clone();
    let login = references.login.clone();
    let session = &mut probe.log_in(&login).await?;
    let lag =
        collection::measure_lag(&write, &login, &read_back, &mut items, session, probe).await?;
    Ok((VerifiedCollection::new(name, login, write, is_slow, read_back, items, lag), references))
}

/// Returns the first style of request that the server accepts, with the response.
async fn first_write(
    document: &ApiDocument,
    create: &ApiOperation,
    access: &ApiAccess,
    references: &References,
    probe: &mut ApiProbe<'_, impl ApiTransport>,
) -> Result<(RequestStep, ProbeResponse), String> {
    let mut error = String::new();
    for style in BodyStyle::ALL {
        let mut step = generated_post(document, create, style, &references.known);
        step.url = references.path(document, create);
        let step = access.apply(with_parameters(step, create, &references.known));
        let response = probe.send(&step, &mut references.session.clone()).await;
        if response.is_success() {
            return Ok((step, response));
        }
        error = format!("with a generated body, {}", response.describe(&step));
    }
    Err(error)
}

/// Adds the required query parameters and headers, and an idempotency key if the operation has one.
pub(crate) fn with_parameters(
    mut step: RequestStep,
    operation: &ApiOperation,
    known: &BTreeMap<String, Value>,
) -> RequestStep {
    let value = |one: &ApiParameter| {
        to_text(&body::generate(&one.name, &one.schema, BodyStyle::Required, known))
    };
    for parameter in operation.query.iter().filter(|one| one.is_required) {
        let text = value(parameter);
        step = step
            .with_query(&parameter.name, &if text.contains("${") { text } else { encode(&text) });
    }
    for header in &operation.headers {
        if header.is_required || (is_idempotency_key(&header.name) && step.method == Method::POST) {
            step.headers.push((header.name.clone(), value(header)));
        }
    }
    step
}
