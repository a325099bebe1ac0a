//! A read that returns every item of a collection: a list, page by page, or each item by id.

use std::collections::{BTreeMap, BTreeSet};

use regex::Regex;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::ApiTransport;
use crate::json::{ValuePath, scalars, to_text};
use crate::probe::{ApiProbe, FIRST_ID, ProbeResponse, ProbeSession, fill_generated};
use crate::step::{CaptureSource, RequestStep};
use crate::url::encode;

const PAGES_MAX: usize = 100;

/// The items that were written to a collection.
pub(crate) struct WrittenItems {
    /// The name and template of each property that contains `${id}`.
    pub(crate) markers: Vec<(String, String)>,
    /// Never empty.
    pub(crate) responses: Vec<ProbeResponse>,
}

/// A read of all items of a collection.
#[derive(Clone)]
pub(crate) struct ReadBack {
    pub(crate) step: RequestStep,
    pub(crate) paging: Paging,
    /// Where a response has the markers.
    pub(crate) path: MarkerPath,
    /// The template of an item's marker.
    pub(crate) marker: String,
    /// Whether the collection already had items with markers that a run uses.
    pub(crate) has_marked_items: bool,
}

#[derive(Clone, Debug, PartialEq, Deserialize, Serialize)]
pub(crate) enum MarkerPath {
    Json(ValuePath),
    /// The name of the marked field, and a regular expression for its values in a text.
    Pattern(String, String),
}

#[derive(Clone, Debug, PartialEq, Deserialize, Serialize)]
pub(crate) enum Paging {
    None,
    /// A query parameter, and the number of the first page.
    Page(String, usize),
    Offset(String),
    /// A query parameter, and where a response has its next value.
    Cursor(String, ValuePath),
    /// The variable in the URL, and where the response to a write has its value.
    ById(String, CaptureSource),
}

impl WrittenItems {
    pub(crate) fn new(body: &Value, first: ProbeResponse) -> Result<Self, String> {
        let fields = scalars(body).into_iter().filter_map(|(path, value)| {
            let template = value.as_str().filter(|text| text.contains("${id}"))?;
            Some((path.key().to_owned(), template.to_owned()))
        });
        let markers: Vec<(String, String)> = fields.collect();
        if markers.is_empty() {
            return Err("its body has no property that can mark an item".to_owned());
        }
        Ok(Self { markers, responses: vec![first] })
    }

    /// Returns the paths in a response that may have markers, each with the marker's template.
    pub(crate) fn locate(&self, json: &Value) -> Vec<(ValuePath, String)> {
        let values = scalars(json);
        let mut found = Vec::new();
        for (key, template) in &self.markers {
            let sent: BTreeSet<String> =
                self.responses.iter().map(|one| fill_generated(template, one.id)).collect();
            // The first page may have only older items, so the name of the property counts too.
            for (path, _) in values
                .iter()
                .filter(|(path, value)| path.key() == key || sent.contains(&to_text(value)))
            {
                let candidate = (path.clone(), template.clone());
                if !found.contains(&candidate) {
                    found.push(candidate);
                }
            }
        }
        found
    }
}

impl MarkerPath {
    /// Returns the name of the marked field.
    pub(crate) fn key(&self) -> &str {
        let key = match self {
            Self::Json(path) => path.key(),
            Self::Pattern(key, _) => key.as_str(),
        };
        if key.is_empty() { "value" } else { key }
    }

    /// Returns the values in a response, or `None` if an item lacks the field.
    pub(crate) fn select(&self, response: &ProbeResponse) -> Option<Vec<String>> {
        match self {
            Self::Json(path) => {
                Some(path.select(&response.json)?.into_iter().map(to_text).collect())
            }
            Self::Pattern(_, pattern) => {
                let regex = Regex::new(pattern).ok()?;
                Some(regex.captures_iter(&response.text).map(|one| one[1].to_owned()).collect())
            }
        }
    }
}

impl Paging {
    pub(crate) fn is_list(&self) -> bool {
        !matches!(self, Self::ById(..))
    }
}

impl ReadBack {
    /// Checks that the read returns each written item once. Returns true if it also returns a marker
    /// that a run may write.
    pub(crate) async fn verify(
        &self,
        items: &WrittenItems,
        session: &mut ProbeSession,
        probe: &mut ApiProbe<'_, impl ApiTransport>,
    ) -> Result<bool, String> {
        let values = self.read(items, session, probe).await?;
        let too_long = || format!("{} has more than {PAGES_MAX} pages", self.step.name());
        self.count(values.ok_or_else(too_long)?, items, probe)
    }

    /// Like [`Self::verify`], for the values of a read.
    pub(crate) fn count(
        &self,
        values: Vec<String>,
        items: &WrittenItems,
        probe: &mut ApiProbe<'_, impl ApiTransport>,
    ) -> Result<bool, String> {
        let mut counts: BTreeMap<String, usize> = BTreeMap::new();
        for value in values {
            *counts.entry(value).or_default() += 1;
        }
        let found: Vec<usize> = (items.responses.iter())
            .filter_map(|one| counts.get(&fill_generated(&self.marker, one.id)).copied())
            .collect();
        let name = self.step.name();
        let total = items.responses.len();
        if found.len() < total {
            Err(format!("{name} returns {} of {total} items without any fault", found.len()))
        } else if found.iter().any(|count| *count > 1) {
            probe.has_duplicates |=
                self.paging == Paging::None || found.iter().all(|count| *count > 1);
            Err(format!("{name} returns an item more than once without any fault"))
        } else {
            Ok(counts.keys().any(|value| is_marker_of_a_run(&self.marker, value)))
        }
    }

    /// Reads as a client's `paginate` does. Returns `None` if there are too many pages.
    pub(crate) async fn read(
        &self,
        items: &WrittenItems,
        session: &mut ProbeSession,
        probe: &mut ApiProbe<'_, impl ApiTransport>,
    ) -> Result<Option<Vec<String>>, String> {
        let mut values = Vec::new();
        let mut previous = Vec::new();
        let mut cursor = None::<String>;
        for index in 0..PAGES_MAX {
            let mut step = self.step.clone();
            match (&self.paging, &cursor) {
                (Paging::Page(name, first), _) => {
                    step = step.with_query(name, &(first + index).to_string())
                }
                (Paging::Offset(name), _) => {
                    step = step.with_query(name, &values.len().to_string())
                }
                (Paging::Cursor(name, _), Some(cursor)) => {
                    step = step.with_query(name, &encode(cursor))
                }
                (Paging::ById(variable, source), _) => {
                    let Some(written) = items.responses.get(index) else { return Ok(Some(values)) };
                    let id = written.extract(source).unwrap_or_default();
                    session.variables.insert(variable.clone(), id);
                }
                _ => {}
            }

            let response = probe.send(&step, session).await;
            match (&self.paging, response.status) {
                (_, 200..300) => {}
                (Paging::ById(..), 404 | 410) => continue,
                (_, 400 | 404 | 416) if index > 0 => return Ok(Some(values)),
                _ => return Err(response.describe(&step)),
            }

            let page = self.path.select(&response).ok_or_else(|| {
                format!("an item from {} has no `{}`", step.name(), self.path.key())
            })?;
            if !page.is_empty()
                && page == previous
                && index == 1
                && matches!(self.paging, Paging::Page(_, 0))
            {
                continue;
            } else if page.is_empty() || page == previous {
                return Ok(Some(values));
            }

            values.extend(page.iter().cloned());
            previous = page;
            if let Paging::Cursor(_, next) = &self.paging {
                cursor = next.first(&response.json).map(to_text).filter(|text| !text.is_empty());
            }
            if matches!((&self.paging, &cursor), (Paging::None, _) | (Paging::Cursor(..), None)) {
                return Ok(Some(values));
            }
        }
        Ok(None)
    }
}

/// Returns true if a run may write `value` too.
fn is_marker_of_a_run(template: &str, value: &str) -> bool {
    let (prefix, suffix) = template.split_once("${id}").unwrap_or_default();
    let id = value.strip_prefix(prefix).and_then(|rest| rest.strip_suffix(suffix));
    id.and_then(|id| id.parse().ok()).is_some_and(|id| (1..FIRST_ID).contains(&id))
}
