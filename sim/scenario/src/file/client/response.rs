//! A request's `expect` and `capture` keys: checks on the response, and values for later requests.

use http::HeaderName;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use squall_yaml::{FileProblems, InvalidValue, Located, OrderedMap, YamlNode, scalar};

use super::extract::{JsonPath, pattern};
use super::flow::to_yaml;
use super::{ResponseExtractor, header_name};
use crate::file::generate::{invalid_name, is_name};
use crate::file::values::{self, NonEmptyList, is_default};

/// The conditions that a response must satisfy. Strings may contain `${NAME}`.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ResponseCheck {
    /// The accepted statuses. If empty, 2xx and 304 are accepted.
    pub status: Vec<StatusRange>,
    /// The path of the final URL. A trailing `*` matches any suffix.
    pub url: Option<String>,
    /// Text that the body contains.
    pub body: Option<String>,
    /// JSON paths into the body, each with its required value.
    pub json: Vec<(Vec<String>, Value)>,
}

/// A value that is extracted from a response and stored in a variable.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ResponseCapture {
    pub name: String,
    pub from: CaptureSource,
    /// Whether all values are retained until the end of the run.
    pub collect: bool,
}

/// Where a capture finds its value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CaptureSource {
    Response(ResponseExtractor),
    /// The first capture group of a regular expression on a header.
    HeaderMatch(HeaderName, String),
    /// A cookie in the user's jar, by name.
    Cookie(String),
    /// Text that may contain `${NAME}`.
    Value(String),
}

/// An inclusive range of HTTP statuses: `503`, `400-499`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StatusRange(pub u16, pub u16);

impl StatusRange {
    /// Returns true if one of `ranges` contains `status`.
    pub fn any_contains(ranges: &[Self], status: u16) -> bool {
        ranges.iter().any(|range| (range.0..=range.1).contains(&status))
    }
}

scalar!(
    StatusRange,
    "a status or a range",
    ["503", "400-499"],
    |text| {
        let (low, high) = text.split_once('-').unwrap_or((text, text));
        match (low.trim().parse(), high.trim().parse()) {
            (Ok(low @ 100..), Ok(high @ ..=599)) if low <= high => Ok(Self(low, high)),
            _ => Err(InvalidValue::default()),
        }
    },
    |range| if range.0 == range.1 {
        range.0.to_string()
    } else {
        format!("{}-{}", range.0, range.1)
    }
);

/// Checks on a response. All must hold.
#[derive(Clone, Deserialize, Serialize, JsonSchema)]
#[schemars(rename = "ResponseCheck")]
pub(super) struct RawResponseCheck {
    /// Accepted statuses: `201`, `[200-299, 302]`. A redirect with a listed status is not followed.
    /// Default: 2xx and 304.
    status: Option<NonEmptyList<StatusRange>>,
    /// Path of the final URL after redirects, such as `/home` or `/orders/*`. Default: the
    /// requested URL, unless `body` or `json` is set.
    pub(super) url: Option<Located<String>>,
    /// Text that the body must contain. Default: any body.
    pub(super) body: Option<Located<String>>,
    /// Required values in a JSON body, by path: `{$.state: paid}`. Default: none.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(super) json: OrderedMap<Located<String>, YamlNode>,
}

impl RawResponseCheck {
    pub(super) fn read(self, problems: &mut FileProblems) -> ResponseCheck {
        if let Some(url) = &self.url {
            problems.check(url.line, check_final_url(url));
        }
        let json = self.json.0.iter().filter_map(|(path, value)| {
            let JsonPath(steps) = problems.check(path.line, path.parse::<JsonPath>())?;
            Some((steps, Value::from(value)))
        });
        ResponseCheck {
            json: json.collect(),
            status: values::all(self.status),
            url: self.url.map(|url| url.value),
            body: self.body.map(|body| body.value),
        }
    }
}

pub(super) fn check_final_url(url: &str) -> Result<(), InvalidValue> {
    if url.starts_with('/') {
        return Ok(());
    }
    let help = "write the path without the host, such as `url: /home`";
    Err(InvalidValue::new("`expect.url` must start with `/`", help))
}

impl From<&ResponseCheck> for RawResponseCheck {
    fn from(check: &ResponseCheck) -> Self {
        let json = check.json.iter();
        let json =
            json.map(|(path, value)| (JsonPath(path.clone()).to_string().into(), to_yaml(value)));
        Self {
            status: NonEmptyList::new(check.status.iter().copied()),
            url: check.url.clone().map(Into::into),
            body: check.body.clone().map(Into::into),
            json: OrderedMap(json.collect()),
        }
    }
}

/// Extracts a value from a response. Set one of `json`, `header`, `regexp`, `cookie` and `value`.
#[derive(Clone, Default, Deserialize, Serialize, JsonSchema)]
#[schemars(rename = "Capture")]
pub(super) struct RawCapture {
    /// JSON path into the body: `$.items[0].id`.
    json: Option<JsonPath>,
    /// Name of a response header.
    header: Option<String>,
    /// Regular expression on the body, or on `header`. Its first capture group is the value.
    regexp: Option<String>,
    /// Name of a cookie in the user's jar. Its value is percent-decoded.
    cookie: Option<String>,
    /// Text that may contain `${NAME}`, for a value that the request sent: `'key${id}'`.
    pub(super) value: Option<Located<String>>,
    /// Name of the variable, which later steps use as `${NAME}`.
    #[serde(rename = "as")]
    pub(super) name: Located<String>,
    /// Retain all values, for `paginate.each`. Default: false.
    #[serde(default, skip_serializing_if = "is_default")]
    collect: bool,
}

impl RawCapture {
    pub(super) fn read(self, problems: &mut FileProblems) -> Option<ResponseCapture> {
        let from = match (self.json, self.header, self.regexp, self.cookie, self.value) {
            _ if !is_name(&self.name) => Err(invalid_name(&self.name)),
            (Some(JsonPath(steps)), None, None, None, None) => {
                Ok(CaptureSource::Response(ResponseExtractor::Json(steps)))
            }
            (None, Some(name), None, None, None) => {
                header_name(&name).map(ResponseExtractor::Header).map(CaptureSource::Response)
            }
            (None, None, Some(text), None, None) => {
                pattern(text).map(ResponseExtractor::Text).map(CaptureSource::Response)
            }
            (None, Some(name), Some(text), None, None) => header_name(&name)
                .and_then(|name| Ok(CaptureSource::HeaderMatch(name, pattern(text)?))),
            (None, None, None, Some(name), None) => Ok(CaptureSource::Cookie(name)),
            (None, None, None, None, Some(text)) => Ok(CaptureSource::Value(text.value)),
            _ => Err(InvalidValue::new(
                "a capture needs one of `json`, `header`, `regexp`, `cookie` and `value`",
                "write for example `capture: {json: $.id, as: order}`",
            )),
        };
        let from = problems.check(self.name.line, from)?;
        Some(ResponseCapture { from, name: self.name.value, collect: self.collect })
    }
}

impl From<&ResponseCapture> for RawCapture {
    fn from(capture: &ResponseCapture) -> Self {
        let name = capture.name.clone().into();
        let collect = capture.collect;
        let mut raw = Self { name, collect, ..Self::default() };
        match capture.from.clone() {
            CaptureSource::Response(ResponseExtractor::Json(steps)) => {
                raw.json = Some(JsonPath(steps))
            }
            CaptureSource::Response(ResponseExtractor::Header(name)) => {
                raw.header = Some(name.to_string())
            }
            CaptureSource::Response(ResponseExtractor::Text(text)) => raw.regexp = Some(text),
            // The parser does not produce the others for a capture.
            CaptureSource::Response(_) => {}
            CaptureSource::HeaderMatch(name, text) => {
                (raw.header, raw.regexp) = (Some(name.to_string()), Some(text));
            }
            CaptureSource::Cookie(name) => raw.cookie = Some(name),
            CaptureSource::Value(text) => raw.value = Some(text.into()),
        }
        raw
    }
}
