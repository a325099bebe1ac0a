//! Builds a request from its template by substituting variables for `${NAME}`.

use std::borrow::Cow;
use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use http::{HeaderName, HeaderValue, Method, header};
use serde_json::Value;
use squall_record::Name;
use squall_scenario::file::HttpUrl;
use squall_scenario::file::client::{
    BodyTemplate, ClientEnvironment, FlowRequest, encode_form_value, encode_url,
};
use squall_scenario::file::template::{self, TemplatePiece};

/// Built-in, generated and captured values, by name.
pub(super) type Variables = BTreeMap<String, Value>;

/// A request that is ready to be sent.
#[derive(Clone)]
pub(super) struct RequestDraft {
    pub(super) method: Method,
    pub(super) url: HttpUrl,
    pub(super) headers: Vec<(HeaderName, HeaderValue)>,
    pub(super) body: Bytes,
}

/// The values that a template can use.
#[derive(Clone, Copy)]
pub(super) struct Scope<'a> {
    pub(super) variables: &'a Variables,
    /// If `None`, the placeholders of environment variables are left unchanged.
    pub(super) environment: Option<&'a ClientEnvironment>,
}

impl Scope<'_> {
    /// Builds a request. The error describes a value that is not valid in its position.
    pub(super) fn request(self, request: &FlowRequest) -> Result<RequestDraft, String> {
        let content_type = match request.body {
            BodyTemplate::Text(_) => None,
            BodyTemplate::Json(_) => Some("application/json"),
            BodyTemplate::Form(_) => Some("application/x-www-form-urlencoded"),
        };
        let content_type = content_type.map(HeaderValue::from_static);
        let mut headers = Vec::from_iter(content_type.map(|value| (header::CONTENT_TYPE, value)));
        for (name, value) in &request.headers {
            let value = match std::str::from_utf8(value.as_bytes()) {
                Ok(text) => HeaderValue::try_from(self.text(text))
                    .map_err(|_| format!("a variable is not valid in the header `{name}`"))?,
                Err(_) => value.clone(),
            };
            headers.push((name.clone(), value));
        }
        if let Some((user, password)) = &request.auth {
            let credentials = STANDARD.encode(self.text(&format!("{user}:{password}")));
            let value = HeaderValue::try_from(format!("Basic {credentials}"));
            headers.extend(value.ok().map(|value| (header::AUTHORIZATION, value)));
        }
        Ok(RequestDraft {
            method: request.method.clone(),
            url: HttpUrl { path: self.path(request), ..request.url.value.clone() },
            headers,
            body: self.body(request).into(),
        })
    }

    /// Returns the text that the run record stores: the body, or the path if there is no body.
    pub(super) fn recorded(self, request: &FlowRequest) -> Name {
        let scope = Self { environment: None, ..self };
        let body = scope.body(request);
        Name::from(if body.is_empty() { scope.path(request) } else { body })
    }

    pub(super) fn text(self, text: &str) -> String {
        self.fill(text, str::to_owned)
    }

    /// Fills each string in a JSON value. A string that consists of one placeholder takes the type
    /// of the variable.
    pub(super) fn json(self, json: &Value) -> Value {
        match json {
            Value::String(text) => match template::pieces(text).as_deref() {
                Ok([TemplatePiece::Name(name)]) if self.variables.contains_key(*name) => {
                    self.variables[*name].clone()
                }
                _ => self.text(text).into(),
            },
            Value::Array(items) => items.iter().map(|item| self.json(item)).collect(),
            Value::Object(entries) => {
                entries.iter().map(|(key, item)| (key.clone(), self.json(item))).collect()
            }
            other => other.clone(),
        }
    }

    fn path(self, request: &FlowRequest) -> String {
        self.fill(&request.url.path, encode_url)
    }

    fn body(self, request: &FlowRequest) -> String {
        match &request.body {
            BodyTemplate::Text(text) => self.text(text),
            BodyTemplate::Json(json) => self.json(json).to_string(),
            BodyTemplate::Form(fields) => {
                let fields = fields.iter().map(|(name, value)| {
                    format!("{}={}", encode_form_value(name), encode_form_value(&self.text(value)))
                });
                fields.collect::<Vec<_>>().join("&")
            }
        }
    }

    fn fill(self, text: &str, encode: fn(&str) -> String) -> String {
        template::fill(text, |name| match self.variables.get(name) {
            Some(value) => Some(encode(&to_text(value))),
            None => self.environment?.get(name).map(encode),
        })
    }
}

/// Returns a string without quotes, and any other value as JSON.
pub(super) fn to_text(value: &Value) -> Cow<'_, str> {
    value.as_str().map_or_else(|| value.to_string().into(), Cow::Borrowed)
}
