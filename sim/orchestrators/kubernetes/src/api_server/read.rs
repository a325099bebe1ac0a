//! The verbs get, list and watch.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures::future::select;
use futures::{StreamExt, stream};
use serde_json::{Value, json};

use super::request::{Resource, ResourceRequest, Verb};
use super::status::ApiError;
use super::store::{ObjectChange, with_type};
use super::{ApiBody, ApiResponse, ApiServer};

/// The duration of a watch without `timeoutSeconds` (kube-apiserver, `--min-request-timeout`).
const WATCH_TIMEOUT_S: u64 = 1_800;

impl ApiServer {
    /// Responds to a get or a list. A list is never paginated, which the API permits.
    pub(super) fn read(&self, request: &ResourceRequest) -> Result<ApiResponse, ApiError> {
        let resource = request.resource;
        let body = self.with_store(|store| {
            if request.verb == Verb::Get {
                return store.get(resource, &request.key()).map(|it| with_type(resource, &it));
            }
            let items = store.list(resource).filter(|object| request.selector.matches(object));
            Some(json!({
                "kind": format!("{}List", resource.kind),
                "apiVersion": resource.api_version(),
                "metadata": { "resourceVersion": store.version().to_string() },
                "items": Vec::from_iter(items),
            }))
        });
        let body = body.ok_or_else(|| ApiError::not_found(resource, &request.name))?;
        Ok(ApiResponse::new(200, ApiBody::Json(body)))
    }

    pub(super) fn watch(&self, request: ResourceRequest) -> Result<ApiResponse, ApiError> {
        let timeout_s = Some(request.number("timeoutSeconds")?).filter(|seconds| *seconds > 0);
        let timeout = Duration::from_secs(timeout_s.unwrap_or(WATCH_TIMEOUT_S));
        let (initial, version) = match request.number("resourceVersion")? {
            version if version > 0 && !request.is_set("sendInitialEvents") => (Vec::new(), version),
            _ => self.initial_events(&request),
        };
        let watch = Arc::new((self.clone(), request));
        let changes = stream::unfold(Some(version), move |version| {
            let watch = watch.clone();
            async move {
                let (events, version) = watch.0.next_events(&watch.1, version?).await;
                Some((stream::iter(events), version))
            }
        });
        let events = stream::iter(initial).chain(changes.flatten());
        let events = events.take_until(tokio::time::sleep(timeout));
        Ok(ApiResponse::new(200, ApiBody::Events(events.boxed())))
    }

    /// Returns an event for each existing object, and the current version.
    fn initial_events(&self, request: &ResourceRequest) -> (Vec<Value>, u64) {
        let resource = request.resource;
        self.with_store(|store| {
            let objects = store.list(resource).filter(|object| request.selector.matches(object));
            let mut events = Vec::from_iter(objects.map(|object| event("ADDED", resource, object)));
            if request.is_set("sendInitialEvents") {
                let end = json!({ "metadata": {
                    "resourceVersion": store.version().to_string(),
                    "annotations": { "k8s.io/initial-events-end": "true" },
                } });
                events.push(event("BOOKMARK", resource, &end));
            }
            (events, store.version())
        })
    }

    /// Waits for events after `version`. Also returns the version to continue from, or `None` if
    /// the watch ends.
    async fn next_events(
        &self,
        request: &ResourceRequest,
        mut version: u64,
    ) -> (Vec<Value>, Option<u64>) {
        loop {
            let found = self.with_store(|store| {
                let changes = store.changes(request.resource, version)?;
                let events = changes.filter_map(|change| change_event(request, change));
                Some((Vec::from_iter(events), store.version().max(version)))
            });
            match found {
                Some((events, latest)) if events.is_empty() => version = latest,
                Some((events, latest)) => return (events, Some(latest)),
                None => {
                    let message = format!("too old resource version: {version}");
                    let status = ApiError::new(410, "Expired", message).status();
                    return (vec![json!({ "type": "ERROR", "object": status })], None);
                }
            }
            select(pin!(self.0.changed.notified()), pin!(self.0.kube.changed())).await;
        }
    }
}

/// Returns the event for a change. An object that starts or stops matching is added or deleted.
fn change_event(request: &ResourceRequest, change: &ObjectChange) -> Option<Value> {
    let [before, after] = [&change.before, &change.after]
        .map(|object| object.as_deref().filter(|object| request.selector.matches(object)));
    let (kind, object) = match (before, after) {
        (None, None) => return None,
        (None, Some(object)) => ("ADDED", object),
        (Some(_), Some(object)) => ("MODIFIED", object),
        (Some(object), None) => ("DELETED", object),
    };
    let mut event = event(kind, request.resource, object);
    event["object"]["metadata"]["resourceVersion"] = change.version.to_string().into();
    Some(event)
}

fn event(kind: &str, resource: &Resource, object: &Value) -> Value {
    json!({ "type": kind, "object": with_type(resource, object) })
}
