//! A request template. The same template is sent during discovery and written to the scenario.

use http::Method;
use serde_json::{Map, Value, json};

use crate::json::ValuePath;

/// A step of a client's `login` or `flow`. Its strings may contain `${NAME}`.
#[derive(Clone, Debug, Default)]
pub(crate) struct RequestStep {
    pub(crate) method: Method,
    /// The absolute path and the query.
    pub(crate) url: String,
    pub(crate) headers: Vec<(String, String)>,
    /// The user name and password for HTTP basic authentication.
    pub(crate) basic_auth: Option<(String, String)>,
    /// Null if there is no body.
    pub(crate) body: Value,
    pub(crate) is_form: bool,
    /// The variables that the response sets.
    pub(crate) captures: Vec<(String, CaptureSource)>,
    /// The accepted statuses, if they are not 200 to 299.
    pub(crate) statuses: Option<(u16, u16)>,
}

#[derive(Clone, Debug)]
pub(crate) enum CaptureSource {
    Json(ValuePath),
    Header(&'static str),
}

impl RequestStep {
    pub(crate) fn get(url: String) -> Self {
        Self { url, ..Self::default() }
    }

    pub(crate) fn post(url: String, mut body: Value, is_form: bool) -> Self {
        for field in body.as_object_mut().filter(|_| is_form).into_iter().flat_map(Map::values_mut)
        {
            *field = crate::json::to_text(field.get(0).unwrap_or(field)).into();
        }
        Self { method: Method::POST, url, body, is_form, ..Self::default() }
    }

    pub(crate) fn with_query(mut self, name: &str, value: &str) -> Self {
        let separator = if self.url.contains('?') { '&' } else { '?' };
        self.url += &format!("{separator}{}={value}", crate::probe::encode(name));
        self
    }

    /// Returns the method and the path, for messages.
    pub(crate) fn name(&self) -> String {
        format!("{} {}", self.method, self.url.split('?').next().unwrap_or_default())
    }

    /// Returns the keys of the step in a scenario.
    pub(crate) fn keys(&self) -> Map<String, Value> {
        let headers = self.headers.iter().map(|(name, value)| (name.clone(), json!(value)));
        let captures = self.captures.iter().map(|(name, source)| match source {
            CaptureSource::Json(path) => json!({"json": path.to_string(), "as": name}),
            CaptureSource::Header(header) => json!({"header": header, "as": name}),
        });
        let keys = [
            ("url", Some(json!(self.url))),
            ("headers", (!self.headers.is_empty()).then(|| headers.collect())),
            (
                "auth",
                self.basic_auth.as_ref().map(|(user, pass)| json!({"user": user, "pass": pass})),
            ),
            (
                if self.is_form { "form" } else { "json" },
                (!self.body.is_null()).then(|| self.body.clone()),
            ),
            ("capture", (!self.captures.is_empty()).then(|| captures.collect())),
            ("expect", self.statuses.map(|(min, max)| json!({"status": format!("{min}-{max}")}))),
        ];
        keys.into_iter().filter_map(|(key, value)| Some((key.to_owned(), value?))).collect()
    }
}
