//! Decides whether a response is the one that a step expects.
//!
//! A redirect to another resource is accepted only by an explicit check, because a server rejects
//! an unauthenticated request by redirecting to a login page, whose status is 200.
//!
//! A mismatch is a violation only if a correct system cannot cause it under faults. Any other
//! mismatch is a failed request.

use serde_json::Value;
use squall_scenario::file::HttpUrl;
use squall_scenario::file::client::{
    CaptureSource, FlowRequest, OperationValue, ResponseCheck, StatusRange,
};

use crate::client::call::Exchange;
use crate::client::cookies::CookieJar;
use crate::client::extract::{ResponseReader, describe, format_path, normalize};
use crate::client::redirect;
use crate::client::template::{RequestDraft, Scope, Variables};

/// The values that an accepted response provides.
#[derive(Default)]
pub(super) struct Accepted {
    pub(super) captured: Variables,
    /// The result of the operation, if it is extracted from the response.
    pub(super) output: Option<Value>,
}

/// The reason why a response was not accepted.
pub(super) struct Mismatch {
    pub(super) reason: String,
    /// Whether the response is wrong, as opposed to a sign of an outage or of a lost session.
    pub(super) is_violation: bool,
}

/// Checks the final response to `first`. `is_repeated` is true if an earlier attempt may have had an
/// effect.
pub(super) fn check(
    request: &FlowRequest,
    first: &RequestDraft,
    exchange: &Exchange,
    reader: &ResponseReader<'_>,
    cookies: &CookieJar,
    scope: Scope<'_>,
    is_repeated: bool,
) -> Result<Accepted, Mismatch> {
    let expect = &request.expect;
    let status = exchange.response.status().as_u16();
    let location = redirect::location(&exchange.last.url, &exchange.response);
    let url = location.as_ref().unwrap_or(&exchange.last.url);
    let is_same_resource = redirect::is_same_resource(first, &exchange.last);
    let is_expected_url = match &expect.url {
        Some(pattern) => matches_url(&scope.text(pattern), url),
        None => is_same_resource && location.is_none(),
    };

    if let Err(reason) = check_status(expect, exchange, location.as_ref()) {
        // An idempotent API may respond to a repeated write with 200 instead of 201.
        let is_repeated_write = is_repeated && !first.method.is_safe();
        let is_success = exchange.response.status().is_success();
        let is_violation = is_success && is_expected_url && !is_repeated_write;
        return Err(Mismatch { reason, is_violation });
    }

    let checks_body = expect.body.is_some() || !expect.json.is_empty();
    match &expect.url {
        Some(pattern) if !is_expected_url => {
            return Err(format!("the final URL is {}, not {pattern}", url.path_only()).into());
        }
        None if !checks_body && !is_same_resource => {
            let path = exchange.last.url.path_only();
            return Err(
                format!("redirected to {path}; if that is a success, set `expect.url`").into()
            );
        }
        _ => {}
    }

    if let Some(text) = request.operation.as_ref().and_then(|one| one.confirmed_by.as_ref())
        && status < 400
        && !String::from_utf8_lossy(exchange.response.body()).contains(&scope.text(text))
    {
        return Err(format!("the body does not contain `{text}`").into());
    }

    let captured = check_content(request, exchange, reader, cookies, scope).map_err(|reason| {
        if is_expected_url {
            Mismatch { reason, is_violation: status < 400 && reader.is_complete() }
        } else {
            format!("redirected to {}, and {reason}", url.path_only()).into()
        }
    })?;

    let mut accepted = Accepted { captured, output: None };
    if let Some(operation) = &request.operation
        && let OperationValue::Output(from) = &operation.value
    {
        let missing = || format!("no {} for the operation `{}`", describe(from), operation.f);
        accepted.output = Some(normalize(reader.extract(from).ok_or_else(missing)?));
    }
    Ok(accepted)
}

/// Creates a mismatch that is not a violation.
impl From<String> for Mismatch {
    fn from(reason: String) -> Self {
        Self { reason, is_violation: false }
    }
}

fn check_status(
    expect: &ResponseCheck,
    exchange: &Exchange,
    location: Option<&HttpUrl>,
) -> Result<(), String> {
    let status = exchange.response.status().as_u16();
    let is_accepted = match status {
        _ if !expect.status.is_empty() => StatusRange::any_contains(&expect.status, status),
        101 | 200..=299 | 304 => true,
        _ => location.is_some() && expect.url.is_some() && !exchange.is_redirect_loop(),
    };
    match location {
        _ if is_accepted => Ok(()),
        Some(_) if exchange.is_redirect_loop() => Err("too many redirects".to_owned()),
        Some(url) => Err(format!("status {status}, a redirect to {}", url.path_only())),
        None if status < 300 => Err(format!("status {status} is not in `expect.status`")),
        None => Err(format!("status {status}")),
    }
}

/// Checks `expect.body` and `expect.json`, and returns the captured values.
fn check_content(
    request: &FlowRequest,
    exchange: &Exchange,
    reader: &ResponseReader<'_>,
    cookies: &CookieJar,
    scope: Scope<'_>,
) -> Result<Variables, String> {
    if let Some(text) = &request.expect.body
        && !String::from_utf8_lossy(exchange.response.body()).contains(&scope.text(text))
    {
        return Err(format!("the body does not contain `{text}`"));
    }
    for (path, expected) in &request.expect.json {
        if reader.at_path(path).map(normalize) != Some(normalize(scope.json(expected))) {
            return Err(format!("`{}` in the body is not {expected}", format_path(path)));
        }
    }
    let mut captured = Variables::new();
    for capture in &request.capture {
        let value = match &capture.from {
            CaptureSource::Response(from) => {
                reader.extract(from).filter(|value| !value.is_null()).ok_or_else(|| describe(from))
            }
            CaptureSource::HeaderMatch(name, pattern) => reader
                .header_match(name, pattern)
                .ok_or_else(|| format!("match for `{pattern}` in the header `{name}`")),
            CaptureSource::Cookie(name) => {
                cookies.value(name).map(Value::from).ok_or_else(|| format!("cookie `{name}`"))
            }
            CaptureSource::Value(text) => Ok(Value::from(scope.text(text))),
        };
        let value = value.map_err(|part| format!("no {part} to capture as `{}`", capture.name))?;
        captured.insert(capture.name.clone(), value);
    }
    Ok(captured)
}

/// Compares a URL's path with a pattern. The query is ignored unless the pattern has one.
fn matches_url(pattern: &str, url: &HttpUrl) -> bool {
    let path = if pattern.contains('?') { &url.path } else { url.path_only() };
    pattern.strip_suffix('*').map_or(path == pattern, |prefix| path.starts_with(prefix))
}
