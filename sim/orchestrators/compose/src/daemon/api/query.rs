//! The query string of a Docker API request, including its `filters`.

use std::collections::BTreeMap;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use percent_encoding::percent_decode_str;
use serde::Deserialize;
use serde_json::Value;

use super::ApiError;

#[derive(Clone)]
pub(super) struct Query {
    parameters: BTreeMap<String, String>,
    filters: BTreeMap<String, Vec<String>>,
}

/// The two encodings of a filter's values.
#[derive(Deserialize)]
#[serde(untagged)]
enum FilterValues {
    List(Vec<String>),
    Set(BTreeMap<String, bool>),
}

impl Query {
    pub(super) fn parse(text: &str) -> Result<Self, ApiError> {
        let decode = |text: &str| {
            percent_decode_str(&text.replace('+', " ")).decode_utf8_lossy().into_owned()
        };
        let pairs = text.split('&').filter_map(|pair| pair.split_once('='));
        let pairs = pairs.filter(|(_, value)| !value.is_empty());
        let parameters: BTreeMap<_, _> =
            pairs.map(|(name, value)| (decode(name), decode(value))).collect();
        let filters = parameters.get("filters").map_or("null", String::as_str);
        let filters: Option<BTreeMap<String, FilterValues>> = serde_json::from_str(filters)
            .map_err(|_| ApiError::Docker(400, "invalid filter".to_owned()))?;
        let filters = filters.into_iter().flatten().map(|(name, values)| match values {
            FilterValues::List(values) => (name, values),
            FilterValues::Set(values) => (name, values.into_keys().collect()),
        });
        let filters = filters.filter(|(_, values)| !values.is_empty()).collect();
        Ok(Self { parameters, filters })
    }

    pub(super) fn get(&self, name: &str) -> Option<&str> {
        self.parameters.get(name).map(String::as_str)
    }

    pub(super) fn is_set(&self, name: &str) -> bool {
        let value = self.get(name).map(str::to_ascii_lowercase);
        !matches!(value.as_deref(), None | Some("0" | "no" | "false" | "none"))
    }

    /// Parses a Unix timestamp with an optional fraction.
    pub(super) fn time(&self, name: &str) -> Result<Option<SystemTime>, ApiError> {
        let parse = |text: &str| {
            let (seconds, fraction) = text.split_once('.').unwrap_or((text, ""));
            let nanos = format!("{fraction:0<9.9}").parse().ok()?;
            UNIX_EPOCH.checked_add(Duration::new(seconds.parse().ok()?, nanos))
        };
        let invalid = || ApiError::Docker(400, format!("invalid timestamp in `{name}`"));
        let text = self.get(name).filter(|text| *text != "0");
        text.map(|text| parse(text).ok_or_else(invalid)).transpose()
    }

    pub(super) fn filter(&self, name: &str) -> &[String] {
        self.filters.get(name).map_or(&[], Vec::as_slice)
    }

    /// Fails if the request has a filter other than `label` and `supported`.
    pub(super) fn check_filters(&self, supported: &[&str]) -> Result<(), ApiError> {
        let mut names = self.filters.keys().map(String::as_str);
        match names.find(|name| *name != "label" && !supported.contains(name)) {
            Some(name) => Err(ApiError::Unsupported(format!("the filter `{name:.40}` in "))),
            None => Ok(()),
        }
    }

    /// Returns true if the filter `name` is absent, or if `matches` accepts one of its values.
    pub(super) fn allows(&self, name: &str, matches: impl Fn(&str) -> bool) -> bool {
        let values = self.filter(name);
        values.is_empty() || values.iter().any(|value| matches(value))
    }

    /// Returns true if the JSON object `labels` matches every `label` filter: `KEY` or `KEY=VALUE`.
    pub(super) fn allows_labels(&self, labels: &Value) -> bool {
        self.filter("label").iter().all(|filter| match filter.split_once('=') {
            Some((key, value)) => labels[key] == value,
            None => labels.get(filter).is_some(),
        })
    }

    /// Fails unless [`matches_name`] supports the regular expressions of the `name` filter.
    pub(super) fn check_name_patterns(&self) -> Result<(), ApiError> {
        if self
            .filter("name")
            .iter()
            .any(|it| it.contains(['*', '+', '?', '[', '(', '|', '\\', '{']))
        {
            return Err(ApiError::Unsupported(
                "regular expressions in the filter `name` in ".into(),
            ));
        }
        Ok(())
    }
}

/// Matches a name against a regular expression that consists of text and anchors.
pub(super) fn matches_name(pattern: &str, name: &str) -> bool {
    format!("^{name}$").contains(pattern) || format!("^/{name}$").contains(pattern)
}
