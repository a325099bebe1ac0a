//! Validates the requests of clients that were built in code, so that a scenario file can express them.

use http::Method;
use serde_json::Value;
use squall_yaml::{FileProblems, InvalidValue};

use super::extract::{JsonPath, pattern};
use super::flow::check_pagination;
use super::operation::is_json_path;
use super::response::check_final_url;
use super::{
    CaptureSource, FlowRequest, OperationValue, Pagination, ResponseExtractor, ScenarioClient,
    StatusRange, check_collected,
};
use crate::file::generate::{invalid_name, is_name};

const METHODS: [Method; 6] =
    [Method::GET, Method::POST, Method::PUT, Method::DELETE, Method::PATCH, Method::HEAD];

/// Reports duplicate names, and the errors that the parser would report in the requests of `clients`.
/// Does not check settings such as `timeout` and `users`.
pub fn check_all(clients: &[ScenarioClient], problems: &mut FileProblems) {
    for (index, client) in clients.iter().enumerate() {
        let name = &client.name.value;
        if clients[..index].iter().any(|other| other.name.value == *name) {
            problems.add(client.name.line, format!("duplicate client `{name}`"));
        }
        problems.check(client.name.line, check_statuses(&client.ignore_status));
        client.check_placeholders(problems);
        for request in client.requests() {
            problems.check(request.url.line, check_request(request));
        }
    }
    check_collected(clients, problems);
}

fn check_request(request: &FlowRequest) -> Result<(), InvalidValue> {
    if !METHODS.contains(&request.method) {
        return Err(format!("a client cannot send the method {}", request.method).into());
    }

    for capture in &request.capture {
        if !is_name(&capture.name) {
            return Err(invalid_name(&capture.name));
        }
        match &capture.from {
            CaptureSource::Response(extractor) => check_extractor(extractor)?,
            CaptureSource::HeaderMatch(_, text) => _ = pattern(text.clone())?,
            CaptureSource::Cookie(_) | CaptureSource::Value(_) => {}
        }
    }

    check_statuses(&request.expect.status)?;
    if let Some(url) = &request.expect.url {
        check_final_url(url)?;
    }

    match request.operation.as_ref().map(|operation| &operation.value) {
        Some(OperationValue::Output(extractor)) => check_extractor(extractor)?,
        Some(OperationValue::Input(Value::String(text))) if is_json_path(text) => {
            let message =
                format!("the value `{text}` of an operation would be read as a JSON path");
            return Err(InvalidValue::new(message, "use a value that does not start with `$`"));
        }
        _ => {}
    }

    if let Some(Pagination::Cursor { next, .. }) = &request.paginate {
        check_json_path(next)?;
    }
    check_pagination(request.paginate.as_ref(), request.operation.as_ref())
}

fn check_statuses(ranges: &[StatusRange]) -> Result<(), InvalidValue> {
    match ranges.iter().find(|StatusRange(low, high)| *low < 100 || low > high || *high > 599) {
        Some(range) => Err(format!("`{range}` is not a status or a range from 100 to 599").into()),
        None => Ok(()),
    }
}

fn check_extractor(extractor: &ResponseExtractor) -> Result<(), InvalidValue> {
    match extractor {
        ResponseExtractor::Json(steps) => check_json_path(steps),
        ResponseExtractor::Text(text)
        | ResponseExtractor::AllMatches(text)
        | ResponseExtractor::Log { matches: text, .. } => pattern(text.clone()).map(drop),
        ResponseExtractor::Header(_) | ResponseExtractor::Metric(_) => Ok(()),
    }
}

/// JSON paths have no syntax for a key that is empty or contains a separator.
fn check_json_path(steps: &[String]) -> Result<(), InvalidValue> {
    if steps.iter().any(|step| step.is_empty() || step.contains(['.', '['])) {
        return Err(format!("`{}` is not a valid JSON path", JsonPath(steps.to_vec())).into());
    }
    Ok(())
}
