//! A request template. The same template is sent during discovery and by the scenario's clients.

use http::Method;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use squall_scenario::file::client::GraphqlOperation;

use crate::json::{ValuePath, to_text};
use crate::names::is_idempotency_key;
use crate::probe::ProbeResponse;
use crate::url::{encode, path_only};

pub(crate) const FORM_TYPE: &str = "application/x-www-form-urlencoded";
pub(crate) const BOUNDARY: &str = "squall-boundary";

/// The template of a unique UUID.
pub(crate) const UUID: &str = "00000000-0000-4000-8000-${digits12}";

/// A step of a client's `login` or `flow`. Its strings may contain `${NAME}`.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize)]
pub(crate) struct RequestStep {
    #[serde(with = "method")]
    pub(crate) method: Method,
    /// Set for a request to another entry point than that of the writes.
    pub(crate) origin: Option<String>,
    /// The absolute path and the query.
    pub(crate) url: String,
    pub(crate) headers: Vec<(String, String)>,
    /// The user name and password for HTTP basic authentication.
    pub(crate) basic_auth: Option<(String, String)>,
    /// Null if there is no body.
    pub(crate) body: Value,
    pub(crate) encoding: BodyEncoding,
    /// The variables that the response sets.
    pub(crate) captures: Vec<(String, CaptureSource)>,
    /// The accepted statuses, if they are not 200 to 299.
    pub(crate) statuses: Option<(u16, u16)>,
    /// The path to which a success redirects. A trailing `*` matches any suffix.
    pub(crate) final_url: Option<String>,
    /// The steps that a write needs each time, such as the request for its form.
    pub(crate) preceding: Vec<RequestStep>,
}

/// Forms are objects of strings, and text is a string.
#[derive(Clone, Copy, Debug, Default, PartialEq, Deserialize, Serialize)]
pub(crate) enum BodyEncoding {
    #[default]
    Json,
    Form,
    Multipart,
    Text,
}

/// Where a capture finds its value.
#[derive(Clone, Debug, PartialEq, Deserialize, Serialize)]
pub(crate) enum CaptureSource {
    Json(ValuePath),
    /// A name, and a pattern for a part of the value.
    Header(String, Option<String>),
    Body(String),
    Cookie(String),
    Value(String),
}

impl RequestStep {
    pub(crate) fn get(url: String) -> Self {
        Self { url, ..Self::default() }
    }

    pub(crate) fn post(url: String, mut body: Value, is_form: bool) -> Self {
        for field in body.as_object_mut().filter(|_| is_form).into_iter().flat_map(Map::values_mut)
        {
            *field = to_text(field.get(0).unwrap_or(field)).into();
        }
        let encoding = if is_form { BodyEncoding::Form } else { BodyEncoding::Json };
        Self { method: Method::POST, url, body, encoding, ..Self::default() }
    }

    /// Returns a GET request with the credentials of this one.
    pub(crate) fn read(&self, url: &str) -> Self {
        let mut headers = self.headers.clone();
        headers.retain(|(name, _)| name != "content-type" && !is_idempotency_key(name));
        Self { headers, basic_auth: self.basic_auth.clone(), ..Self::get(url.to_owned()) }
    }

    pub(crate) fn header(&self, name: &str) -> Option<&str> {
        let (_, value) = self.headers.iter().find(|(other, _)| other.eq_ignore_ascii_case(name))?;
        Some(value)
    }

    /// Returns a copy in which a repeated header has only its last value, because the headers in a
    /// scenario file are a mapping.
    pub(crate) fn with_unique_headers(&self) -> Self {
        let mut headers: Vec<(String, String)> = Vec::new();
        for (name, value) in self.headers.iter().cloned() {
            match headers.iter_mut().find(|(other, _)| *other == name) {
                Some((_, earlier)) => *earlier = value,
                None => headers.push((name, value)),
            }
        }
        let preceding = self.preceding.iter().map(Self::with_unique_headers).collect();
        Self { headers, preceding, ..self.clone() }
    }

    /// Returns true if a client would continue after `response`.
    pub(crate) fn accepts(&self, response: &ProbeResponse) -> bool {
        let (min, max) = self.statuses.unwrap_or((200, 299));
        let location = response.location().unwrap_or_default();
        let path = path_only(&location);
        let is_final =
            |url: &str| url.strip_suffix('*').map_or(path == url, |start| path.starts_with(start));
        (min..=max).contains(&response.status)
            && self.final_url.as_deref().is_none_or(is_final)
            && self.captures.iter().all(|(_, source)| response.extract(source).is_some())
    }

    /// Returns the body, with the parts of a multipart form joined into a string.
    pub(crate) fn encoded_body(&self) -> Value {
        let part = |(name, value): (&String, &Value)| {
            let value = value.as_str().unwrap_or_default();
            format!(
                "--{BOUNDARY}\r\nContent-Disposition: form-data; name=\"{name}\"\r\n\r\n{value}\r\n"
            )
        };
        match self.encoding {
            BodyEncoding::Json | BodyEncoding::Form | BodyEncoding::Text => self.body.clone(),
            BodyEncoding::Multipart => {
                let parts =
                    String::from_iter(self.body.as_object().into_iter().flatten().map(part));
                format!("{parts}--{BOUNDARY}--\r\n").into()
            }
        }
    }

    pub(crate) fn with_query(mut self, name: &str, value: &str) -> Self {
        let separator = if self.url.contains('?') { '&' } else { '?' };
        self.url += &format!("{separator}{}={value}", encode(name));
        self
    }

    /// Returns the GraphQL operation, or else the method and the path, for messages.
    pub(crate) fn name(&self) -> String {
        match self.graphql() {
            Some(operation) => operation.to_string(),
            None => format!("{} {}", self.method, path_only(&self.url)),
        }
    }

    /// Returns true if the request has a safe method, or is a GraphQL query.
    pub(crate) fn is_read(&self) -> bool {
        self.method.is_safe() || self.graphql().is_some_and(|it| it.is_query())
    }

    pub(crate) fn graphql(&self) -> Option<GraphqlOperation> {
        GraphqlOperation::of_request(&self.url, &self.body)
    }
}

/// Serializes a method as its name.
mod method {
    use http::Method;
    use serde::{Deserialize, Deserializer, Serializer, de};

    pub(super) fn serialize<S: Serializer>(
        method: &Method,
        serializer: S,
    ) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(method.as_str())
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(
        deserializer: D,
    ) -> Result<Method, D::Error> {
        String::deserialize(deserializer)?.parse().map_err(de::Error::custom)
    }
}
