//! Derives the flow of a collection: a creation, the updates and the delete of its item, and their reads.

use http::Method;
use serde_json::Value;
use squall_record::UncheckedRequest;

use super::auth::generated_post;
use super::body::BodyStyle;
use super::document::ApiOperation;
use super::references::{References, parameter_name};
use super::writes::{CollectionCandidate, with_parameters};
use crate::access::ApiAccess;
use crate::collection::VerifiedCollection;
use crate::flow::EffectFlow;
use crate::json::{ValuePath, find_key, scalars};
use crate::names::words;
use crate::probe::ApiProbe;
use crate::step::{CaptureSource, RequestStep};
use crate::{ApiDocument, ApiTransport};

const ITEM_VARIABLE: &str = "item";

/// Returns the flow, and the operations on the item that it has. The others are added to `unchecked`.
pub(super) async fn derive<'a>(
    document: &'a ApiDocument,
    (candidate, collection): (&CollectionCandidate<'_>, &VerifiedCollection),
    (access, references): (&ApiAccess, &References),
    probe: &mut ApiProbe<'_, impl ApiTransport>,
    unchecked: &mut Vec<UncheckedRequest>,
) -> Option<(EffectFlow, Vec<&'a ApiOperation>)> {
    let VerifiedCollection { name, login, write, read_back, items, .. } = collection;
    let mut flow = EffectFlow {
        name: format!("effects-{name}"),
        login: login.clone(),
        steps: vec![write.with_unique_headers()],
        ..EffectFlow::default()
    };
    flow.reads.extend(read_back.paging.is_list().then(|| read_back.step.with_unique_headers()));

    let mut operations =
        Vec::from_iter(document.operations.iter().filter(|it| candidate.is_on_item(it)));
    operations.sort_by_key(|it| (it.method != Method::GET, it.method == Method::DELETE));
    let key = |operation: &'a ApiOperation| operation.segments().pop().and_then(parameter_name);
    let id = operations.first().and_then(|it| key(it)).and_then(|name| {
        // A nested id is that of another item, such as the author.
        let keys = format!(
            "{} {} id {}id uuid slug key",
            words(name).concat(),
            words(name).pop().unwrap_or_default(),
            collection.name.trim_end_matches('s')
        );
        let paths = keys.split(' ').filter_map(|key| find_key(&items.responses[0].json, key));
        paths.min_by_key(|path| path.0.len())
    });
    operations.retain(|_| id.is_some());
    flow.steps[0]
        .captures
        .extend(id.map(|path| (ITEM_VARIABLE.to_owned(), CaptureSource::Json(path))));

    let mut session = probe.log_in(login).await.ok()?;
    let created = probe.write(&flow.steps[0], &mut session).await.ok()?.json;
    let mut sent = Vec::new();
    for operation in operations {
        let placeholder = format!("/{{{}}}", key(operation)?);
        let path = references.path(document, operation);
        let url = path.replacen(&placeholder, &format!("/${{{ITEM_VARIABLE}}}"), 1);

        let mut error = String::new();
        // An update without optional properties commonly changes nothing.
        for style in [BodyStyle::Full, BodyStyle::Examples, BodyStyle::Required] {
            let step = match operation.body {
                Some(_) => generated_post(document, operation, style, &references.known),
                None => RequestStep::default(),
            };
            let step = RequestStep { method: operation.method.clone(), url: url.clone(), ..step };
            let mut step = access.apply(with_parameters(step, operation, &references.known));
            match probe.write(&step, &mut session).await {
                Ok(response) => {
                    keep_immutable_fields(
                        &mut flow.steps[0],
                        &mut step,
                        [&created, &response.json],
                    );
                    let steps = if step.is_read() { &mut flow.reads } else { &mut flow.steps };
                    steps.push(step.with_unique_headers());
                    error.clear();
                    break;
                }
                Err(reason) => error = reason,
            }
        }

        sent.push(operation);
        if !error.is_empty() && operation.method != Method::GET {
            unchecked.push(UncheckedRequest::new(
                document.name(operation),
                format!("on a fresh item, {error}"),
            ));
        }
    }
    flow.verify(probe).await.is_ok_and(|has_effect| has_effect).then_some((flow, sent))
}

/// Makes an update repeat the fields that the server does not change, because a schema often does not mark them.
/// `responses` are those to `creation` and to `update`.
fn keep_immutable_fields(
    creation: &mut RequestStep,
    update: &mut RequestStep,
    responses: [&Value; 2],
) {
    let [created, updated] = responses.map(scalars);
    for (name, field) in update.body.as_object_mut().into_iter().flatten() {
        let is_field = |(path, _): &&(ValuePath, &Value)| path.key() == name && !path.is_in_array();
        let (Some(before), Some(after)) =
            (created.iter().find(is_field), updated.iter().find(is_field))
        else {
            continue;
        };
        if before.1 == after.1 && field.to_string().contains("${") && !before.1.is_null() {
            let variable = format!("field{}", creation.captures.len());
            *field = format!("${{{variable}}}").into();
            creation.captures.push((variable, CaptureSource::Json(before.0.clone())));
        }
    }
}
