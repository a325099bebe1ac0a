//! A request template with a response, and its conversion from an example.

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use http::{HeaderMap, HeaderName, HeaderValue, Method};
use serde_json::Value;

use super::fields::{Place, RequestField, fields, rewrite};
use super::flows::{ResponseValue, is_id, values};
use crate::ExampleRequest;
use crate::names::{is_idempotency_key, is_in, is_password, words};
use crate::probe::ProbeResponse;
use crate::step::{BOUNDARY, BodyEncoding, FORM_TYPE, RequestStep, UUID};
use crate::url::{decode, resolve};

#[derive(Clone)]
pub(super) struct Exchange {
    pub(super) step: RequestStep,
    pub(super) fields: Vec<RequestField>,
    /// The method, the path without ids, and any GraphQL operation with its selections.
    pub(super) route: String,
    /// Its status is 0 if there is none.
    pub(super) response: ProbeResponse,
    pub(super) values: Vec<ResponseValue>,
}

impl Exchange {
    pub(super) fn new(step: RequestStep, response: ProbeResponse) -> Self {
        let fields = fields(&step);
        let segments = fields.iter().filter(|field| field.place == Place::Path);
        let segments = segments.map(|it| if is_id(&it.value) { "*" } else { it.value.as_str() });
        let mut route = format!("{} /{}", step.method, Vec::from_iter(segments).join("/"));
        if let Some(operation) = step.graphql() {
            // In lower case, so that `userId` is named after `addUser`.
            route += &format!("/{operation} {}", operation.selections.join(" ")).to_lowercase();
        }
        Self { values: values(&response), step, fields, route, response }
    }

    /// Returns `None` for a request that failed, or whose method no client sends.
    pub(super) fn parse(
        example: &ExampleRequest,
        environment: &BTreeMap<String, String>,
    ) -> Option<Self> {
        let recorded = example.response.clone().unwrap_or_default();
        let has_worked = example.response.is_none() || matches!(recorded.status, 200..=304);
        if !has_worked || !is_in("GET POST PUT PATCH DELETE", example.method.as_str()) {
            return None;
        }
        let headers = HeaderMap::from_iter(recorded.headers.iter().filter_map(|(name, value)| {
            Some((HeaderName::try_from(name).ok()?, HeaderValue::try_from(value).ok()?))
        }));
        let mut response = ProbeResponse { status: recorded.status, ..ProbeResponse::default() };
        response.session.store_cookies(&example.path, &headers);
        response.json = serde_json::from_str(&recorded.body).unwrap_or_default();
        (response.headers, response.text) = (headers, recorded.body);
        Some(Self::new(rewrite(&request(example), |field| template(&field, environment)), response))
    }

    pub(super) fn is_get(&self) -> bool {
        self.step.method == Method::GET
    }

    /// Returns true for an example that the user wrote, as opposed to a recorded one.
    pub(super) fn is_given(&self) -> bool {
        self.response.status == 0
    }

    pub(super) fn has_id(&self) -> bool {
        self.route.contains("/*")
    }

    pub(super) fn has_password(&self) -> bool {
        self.fields.iter().any(|field| field.place == Place::Body && is_password(&field.name))
    }

    /// Returns true if this request has a password, and `other` repeats it and another value.
    pub(super) fn shares_account(&self, other: &Self) -> bool {
        let mut shared = self.fields.clone();
        shared.retain(|one| {
            one.place == Place::Body && other.fields.iter().any(|it| it.value == one.value)
        });
        let count = shared.iter().filter(|one| is_password(&one.name)).count();
        self.route != other.route && (1..shared.len()).contains(&count)
    }

    pub(super) fn is_parent_of(&self, other: &Self) -> bool {
        let rest = other.step.url.strip_prefix(self.step.url.trim_end_matches('/'));
        !self.is_get() && rest.is_some_and(|rest| rest.len() > 1 && rest.starts_with('/'))
    }

    pub(super) fn referer(&self) -> Option<String> {
        Some(resolve("/", self.step.header("referer")?))
    }
}

fn request(example: &ExampleRequest) -> RequestStep {
    let ExampleRequest { method, path, headers, body, .. } = example.clone();
    let mut step = RequestStep { method, headers, ..RequestStep::get(path) };
    let mut content_type = step.header("content-type").unwrap_or(FORM_TYPE).to_owned();
    let json: Value = serde_json::from_str(&body).unwrap_or_default();
    (step.encoding, step.body) = if body.is_empty() || json.is_object() || json.is_array() {
        (BodyEncoding::Json, json)
    } else if let Some((_, boundary)) = content_type.split_once("boundary=") {
        let delimiter = format!("--{}", boundary.trim_matches('"'));
        content_type = format!("multipart/form-data; boundary={BOUNDARY}");
        let parts = body.split(&delimiter).filter_map(|part| {
            let (head, value) = part.strip_suffix("\r\n")?.split_once("\r\n\r\n")?;
            Some((head.split('"').nth(1).filter(|_| !head.contains("filename="))?, value))
        });
        (BodyEncoding::Multipart, Value::from_iter(parts))
    } else if content_type.starts_with(FORM_TYPE) && body.contains('=') {
        let body = body.replace('+', " ");
        let pairs = body.split('&').filter_map(|pair| pair.split_once('='));
        (
            BodyEncoding::Form,
            Value::from_iter(pairs.map(|(name, value)| (decode(name), decode(value)))),
        )
    } else {
        (BodyEncoding::Text, Value::from(body))
    };
    step.basic_auth = step.header("authorization").and_then(|value| {
        let encoded = value.strip_prefix("Basic ")?;
        let text = String::from_utf8(STANDARD.decode(encoded).unwrap_or(encoded.into())).ok()?;
        text.split_once(':').map(|(user, password)| (user.to_owned(), password.to_owned()))
    });
    let is_basic = step.basic_auth.is_some();
    step.headers
        .retain(|(name, _)| name != "content-type" && !(is_basic && name == "authorization"));
    step.headers.extend((!step.body.is_null()).then(|| ("content-type".to_owned(), content_type)));
    step
}

/// Replaces a secret with its variable, and an unknown `${NAME}` with `<NAME>`.
fn template(field: &RequestField, environment: &BTreeMap<String, String>) -> Option<String> {
    let is_variable =
        |name: &str| environment.contains_key(name) && !name.contains(char::is_lowercase);
    let is_secret = |name: &str| {
        is_password(name) || words(name).iter().any(|word| is_in("secret token key apikey", word))
    };
    // A short secret may equal ordinary data.
    let is_credential = is_secret(&field.name) || field.name == "authorization";
    let secret = environment.iter().find(|(name, value)| {
        let is_equal = is_credential && !value.is_empty() && **value == field.value;
        let is_used = is_equal || (value.len() >= 12 && field.value.contains(value.as_str()));
        is_used && is_secret(name) && is_variable(name)
    });
    if let Some((name, value)) = secret {
        return Some(field.value.replace(value, &format!("${{{name}}}")));
    } else if field.place == Place::Header && is_idempotency_key(&field.name) {
        return Some(UUID.to_owned());
    }
    let (start, rest) = field.value.split_once("${")?;
    let parts = rest.split("${").map(|part| match part.split_once('}') {
        Some((name, _)) if is_variable(name) => format!("${{{part}"),
        _ => format!("<{}", part.replacen('}', ">", 1)),
    });
    Some(format!("{start}{}", String::from_iter(parts)))
}
