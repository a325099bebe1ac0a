//! Builds HTTP responses. Errors are RFC 9457 problem details with an extra `outcome` field.
//!
//! The status gives a write's outcome: 200 is applied; 400, 404, 422 and 503 are definitely not
//! applied; 500 and 504 with `"outcome":"unknown"` are indeterminate. A 500 with
//! `"outcome":"notDone"` indicates a bug in this service, and the write was not applied.

use std::time::Duration;

use axum::body::Bytes;
use axum::http::header::{AGE, CONTENT_TYPE, HeaderValue, RETRY_AFTER, WARNING};
use axum::http::{HeaderName, StatusCode};
use axum::response::{IntoResponse, Response};
use serde_json::json;

use crate::failure::StatementFailure;
use crate::request::WriteResult;

const JSON: HeaderValue = HeaderValue::from_static("application/json; charset=utf-8");
const PROBLEM: HeaderValue = HeaderValue::from_static("application/problem+json");
/// The `Warning` header value for a stale response (RFC 7234, 5.5.1).
const IS_STALE: HeaderValue = HeaderValue::from_static("110 - \"Response is Stale\"");

pub(crate) fn fresh(body: Bytes) -> Response {
    ([(CONTENT_TYPE, JSON)], body).into_response()
}

pub(crate) fn stale(body: Bytes, age: Duration) -> Response {
    let headers = [
        (CONTENT_TYPE, JSON),
        (WARNING, IS_STALE),
        (AGE, HeaderValue::from(age.as_secs())),
        (HeaderName::from_static("x-cache"), HeaderValue::from_static("stale")),
    ];
    (headers, body).into_response()
}

pub(crate) fn write_result(done: WriteResult) -> Response {
    match done {
        WriteResult::Made(body) => fresh(body.into()),
        WriteResult::Absent(thing) => problem(StatusCode::NOT_FOUND, &thing.to_string()),
        WriteResult::NoSuchCity(id) => {
            problem(StatusCode::BAD_REQUEST, &format!("cityId: there is no city {id}"))
        }
        WriteResult::OtherRequest => problem(
            StatusCode::UNPROCESSABLE_ENTITY,
            "this Idempotency-Key was used for another request",
        ),
    }
}

/// Builds the response for a failed read. It includes the database's error message only if
/// requested, for development.
pub(crate) fn read_error(failure: &StatementFailure, show_details: bool) -> Response {
    let detail = details(failure, show_details);
    match failure {
        StatementFailure::Refused { .. } => problem(StatusCode::INTERNAL_SERVER_ERROR, detail),
        _ => with_retry_after(problem(StatusCode::SERVICE_UNAVAILABLE, detail), failure),
    }
}

/// Builds the response for a failed or indeterminate write.
pub(crate) fn write_error(failure: &StatementFailure, show_details: bool) -> Response {
    let detail = details(failure, show_details);
    match failure {
        StatementFailure::Unknown { late: true, .. } => {
            problem_with_outcome(StatusCode::GATEWAY_TIMEOUT, detail, "unknown")
        }
        StatementFailure::Unknown { late: false, .. } => {
            problem_with_outcome(StatusCode::INTERNAL_SERVER_ERROR, detail, "unknown")
        }
        StatementFailure::Refused { .. } => {
            problem_with_outcome(StatusCode::INTERNAL_SERVER_ERROR, detail, "notDone")
        }
        _ => with_retry_after(
            problem_with_outcome(StatusCode::SERVICE_UNAVAILABLE, detail, "notDone"),
            failure,
        ),
    }
}

/// Builds a JSON error response whose `outcome` field is `notDone`, meaning that the request had no
/// effect.
pub(crate) fn problem(status: StatusCode, detail: &str) -> Response {
    problem_with_outcome(status, detail, "notDone")
}

fn problem_with_outcome(status: StatusCode, detail: &str, outcome: &str) -> Response {
    let body = json!({
        "title": status.canonical_reason().unwrap_or_default(),
        "status": status.as_u16(),
        "detail": detail,
        "outcome": outcome,
    });
    (status, [(CONTENT_TYPE, PROBLEM)], body.to_string()).into_response()
}

fn details(failure: &StatementFailure, show_details: bool) -> &str {
    match failure {
        StatementFailure::Busy => "too many requests are waiting for the database",
        StatementFailure::CircuitOpen { .. } => "the database is not responding",
        StatementFailure::NotDone { why, .. }
        | StatementFailure::Unknown { why, .. }
        | StatementFailure::Refused { why }
            if show_details =>
        {
            why
        }
        StatementFailure::NotDone { .. } => "the database is unavailable",
        StatementFailure::Unknown { .. } => "the database may or may not have applied this request",
        StatementFailure::Refused { .. } => "the database rejected this request",
    }
}

/// Adds a `Retry-After` header, rounded up to whole seconds and at least 1.
fn with_retry_after(mut response: Response, failure: &StatementFailure) -> Response {
    let wait = match failure {
        StatementFailure::CircuitOpen { wait } => *wait,
        _ => Duration::ZERO,
    };
    let seconds = wait.as_millis().div_ceil(1_000).max(1);
    let seconds = u64::try_from(seconds).unwrap_or(u64::MAX);
    response.headers_mut().insert(RETRY_AFTER, HeaderValue::from(seconds));
    response
}
