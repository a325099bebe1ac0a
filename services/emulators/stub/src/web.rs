//! The stub's HTTP handler, which accepts any method on any path.

use std::sync::Arc;

use axum::Router;
use axum::body::{Body, to_bytes};
use axum::extract::State;
use axum::response::{IntoResponse, Json, Response};
use http::{Method, Request, StatusCode};
use serde_json::{Map, Value, json};

use crate::grpc;
use crate::work::{RequestError, StubInstance, VIA};

/// Maximum request body size. The content is ignored.
const BODY_BYTES_MAX: usize = 16 << 20;

/// Final path segments that are treated as health checks.
const HEALTH: &[&str] = &[
    "health",
    "healthcheck",
    "health-check",
    "healthz",
    "live",
    "liveness",
    "livez",
    "ping",
    "ready",
    "readiness",
    "readyz",
];

pub(crate) fn router(app: Arc<StubInstance>) -> Router {
    Router::new().fallback(handle_request).with_state(app)
}

async fn handle_request(State(app): State<Arc<StubInstance>>, request: Request<Body>) -> Response {
    let (head, body) = request.into_parts();
    if to_bytes(body, BODY_BYTES_MAX).await.is_err() {
        return StatusCode::PAYLOAD_TOO_LARGE.into_response();
    }
    let path = head.uri.path().trim_end_matches('/');
    if path == grpc::HEALTH {
        return grpc::serving();
    }
    let mut output = Map::new();
    output.insert("service".to_owned(), json!(app.config.service));
    output.insert("backend_id".to_owned(), json!(app.config.instance));
    if path.rsplit('/').next().is_some_and(|last| HEALTH.contains(&last)) {
        output.insert("status".to_owned(), json!("UP"));
        return Json(output).into_response();
    }
    let writes = ![Method::GET, Method::HEAD, Method::OPTIONS].contains(&head.method);
    let via = head.headers.get(VIA).and_then(|via| via.to_str().ok());
    match app.work(writes, via.unwrap_or_default()).await {
        Ok(done) => {
            let mut add = |key: &str, value: Option<Value>| {
                output.extend(value.map(|value| (key.to_owned(), value)));
            };
            add("postgres_ip", done.database.map(Value::from));
            add("users", done.count.map(Value::from));
            add("id", done.id.map(Value::from));
            Json(output).into_response()
        }
        Err(error) => {
            app.host.out.line(&format!("{} {path}: {error}", head.method));
            output.insert("error".to_owned(), json!(error.to_string()));
            let status = match error {
                RequestError::Database(_) => StatusCode::INTERNAL_SERVER_ERROR,
                RequestError::Neighbour(..) => StatusCode::BAD_GATEWAY,
            };
            (status, Json(output)).into_response()
        }
    }
}
