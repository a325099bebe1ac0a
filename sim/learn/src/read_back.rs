//! Finds a read that returns every item of a collection: a list, page by page, or each item by id.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use openapiv3::{SchemaKind, Type};
use serde_json::{Value, json};

use crate::auth::ApiAccess;
use crate::collection::{CollectionCandidate, with_parameters};
use crate::document::{ApiOperation, ApiParameter, is_in, words};
use crate::json::{ValuePath, find_key, scalars, to_text};
use crate::probe::{ApiProbe, FIRST_ID, ProbeResponse, ProbeSession, encode, fill_generated};
use crate::references::{References, parameter_name};
use crate::step::RequestStep;
use crate::{ApiDocument, ApiTransport};

const SIZE_NAMES: &str =
    "limit size pagesize perpage itemsperpage take top count max maxresults first pagelimit";
const PAGE_NAMES: &str = "page pagenumber pagenum pageno pageindex p current";
const OFFSET_NAMES: &str = "offset skip start startindex pageoffset";
const CURSOR_NAMES: &str =
    "cursor after pagetoken nexttoken startingafter continuationtoken pagecursor";
const NEXT_KEYS: &str =
    "nextcursor nextpagetoken nexttoken endcursor continuationtoken cursor after nextpage next";

/// The page sizes to try. Few pages make it unlikely that the order changes between them.
const SIZES: [i64; 4] = [1000, 100, 50, 20];

/// A page size that spreads the written items over several pages.
const SMALL_SIZE: i64 = 10;

const PAGES_MAX: usize = 100;

/// The items that were written to a collection.
pub(crate) struct WrittenItems {
    /// The name and template of each property that contains `${id}`.
    markers: Vec<(String, String)>,
    /// Never empty.
    pub(crate) responses: Vec<ProbeResponse>,
}

/// A read of all items of a collection.
#[derive(Clone)]
pub(crate) struct ReadBack {
    pub(crate) step: RequestStep,
    pub(crate) paging: Paging,
    /// Where a response has the markers.
    pub(crate) path: ValuePath,
    /// The template of an item's marker.
    pub(crate) marker: String,
    /// Whether the collection already had items with markers that a run uses.
    pub(crate) has_marked_items: bool,
}

#[derive(Clone, PartialEq)]
pub(crate) enum Paging {
    None,
    /// A query parameter, and the number of the first page.
    Page(String, usize),
    Offset(String),
    /// A query parameter, and where a response has its next value.
    Cursor(String, ValuePath),
    /// The variable in the URL, and where the response to a write has its value.
    ById(String, ValuePath),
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
    fn locate(&self, json: &Value) -> Vec<(ValuePath, String)> {
        let (values, mut found) = (scalars(json), Vec::new());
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

impl Paging {
    /// Returns the value of the scenario key `paginate`.
    pub(crate) fn to_json(&self) -> Option<Value> {
        Some(match self {
            Self::None => return None,
            Self::Page(name, first) => json!({"page": name, "first": first}),
            Self::Offset(name) => json!({"offset": name}),
            Self::Cursor(name, next) => json!({"cursor": name, "next": next.to_string()}),
            Self::ById(variable, _) => json!({"each": variable}),
        })
    }
}

impl ReadBack {
    /// Checks that the read returns each written item once. Returns the number of occurrences of all
    /// values.
    pub(crate) async fn verify(
        &self,
        items: &WrittenItems,
        session: &mut ProbeSession,
        probe: &mut ApiProbe<'_, impl ApiTransport>,
    ) -> Result<BTreeMap<String, usize>, String> {
        let values = self.read(items, session, probe).await?;
        let too_long = || format!("{} has more than {PAGES_MAX} pages", self.step.name());
        self.count(values.ok_or_else(too_long)?, items, probe)
    }

    /// Like [`Self::verify`], for the values of a read.
    fn count(
        &self,
        values: Vec<String>,
        items: &WrittenItems,
        probe: &mut ApiProbe<'_, impl ApiTransport>,
    ) -> Result<BTreeMap<String, usize>, String> {
        let mut counts: BTreeMap<String, usize> = BTreeMap::new();
        for value in values {
            *counts.entry(value).or_default() += 1;
        }
        let found: Vec<usize> = (items.responses.iter())
            .filter_map(|one| counts.get(&fill_generated(&self.marker, one.id)).copied())
            .collect();
        let (name, total) = (self.step.name(), items.responses.len());
        if found.len() < total {
            Err(format!("{name} returns {} of {total} items without any fault", found.len()))
        } else if found.iter().any(|count| *count > 1) {
            probe.has_duplicates |=
                self.paging == Paging::None || found.iter().all(|count| *count > 1);
            Err(format!("{name} returns an item more than once without any fault"))
        } else {
            Ok(counts)
        }
    }

    /// Reads as a client's `paginate` does. Returns `None` if there are too many pages.
    async fn read(
        &self,
        items: &WrittenItems,
        session: &mut ProbeSession,
        probe: &mut ApiProbe<'_, impl ApiTransport>,
    ) -> Result<Option<Vec<String>>, String> {
        let (mut values, mut previous, mut cursor) = (Vec::new(), Vec::new(), None::<String>);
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
                (Paging::ById(variable, path), _) => {
                    let Some(written) = items.responses.get(index) else { return Ok(Some(values)) };
                    let id = path.first(&written.json).cloned().unwrap_or_default();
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
            let page = self.path.select(&response.json);
            let page = page.ok_or_else(|| {
                format!("an item from {} has no `{}`", step.name(), self.path.key())
            })?;
            let page: Vec<String> = page.into_iter().map(to_text).collect();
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

/// Returns the first read that returns each item once. Lists are preferred, because a read by id
/// cannot find duplicates.
pub(crate) async fn choose(
    document: &ApiDocument,
    candidate: &CollectionCandidate<'_>,
    access: &ApiAccess,
    references: &References,
    items: &WrittenItems,
    session: &mut ProbeSession,
    probe: &mut ApiProbe<'_, impl ApiTransport>,
) -> Result<ReadBack, String> {
    let step = |operation: &ApiOperation| {
        // Required paging parameters are added later.
        let mut plain = operation.clone();
        let names = [SIZE_NAMES, PAGE_NAMES, OFFSET_NAMES];
        plain
            .query
            .retain(|one| !names.iter().any(|names| is_in(names, &words(&one.name).concat())));
        let step = RequestStep::get(references.path(document, operation));
        access.apply(with_parameters(step, &plain, &references.known))
    };
    let mut error = "no operation returns its items".to_owned();
    probe.has_duplicates = false;
    // Writes may be applied asynchronously.
    for pause in [1, 15].map(Duration::from_secs) {
        if !probe.wait(pause).await && pause.as_secs() > 1 {
            break;
        }
        for list in candidate.lists.iter().take(2) {
            match choose_list(list, step(list), items, session, probe).await {
                Ok(read_back) => return Ok(read_back),
                Err(reason) => error = reason,
            }
        }
    }
    let write = format!("POST {}", document.path(candidate.create));
    if probe.has_duplicates {
        probe.anomalies.push(format!("an item that {write} added once is listed more than once"));
        return Err(error);
    }
    let Some(item) = candidate.item else { return Err(error) };
    let name = item.segments().last().and_then(|last| parameter_name(last)).unwrap_or_default();
    let keys = format!("{} id uuid slug key", words(name).concat());
    let Some(id_path) = find_key(&items.responses[0].json, &keys) else { return Err(error) };
    let variable = format!("id_{}", words(&candidate.create.path).join("_"));
    let mut step = step(item);
    step.url = step.url.replacen(&format!("/{{{name}}}"), &format!("/${{{variable}}}"), 1);
    session
        .variables
        .extend(id_path.first(&items.responses[0].json).map(|id| (variable.clone(), id.clone())));
    let response = probe.send(&step, session).await;
    if response.status == 404 && !candidate.lists.is_empty() {
        let read = response.describe(&step);
        probe
            .anomalies
            .push(format!("an item that {write} acknowledged is not listed, and {read}"));
    }
    let found = items.locate(&response.json).into_iter().find(|(path, _)| !path.is_in_array());
    let (path, marker) = found.ok_or(error)?;
    let paging = Paging::ById(variable, id_path);
    let read_back = ReadBack { step, paging, path, marker, has_marked_items: false };
    read_back.verify(items, session, probe).await.map(|_| read_back)
}

async fn choose_list(
    list: &ApiOperation,
    step: RequestStep,
    items: &WrittenItems,
    session: &mut ProbeSession,
    probe: &mut ApiProbe<'_, impl ApiTransport>,
) -> Result<ReadBack, String> {
    let size = parameter(list, SIZE_NAMES);
    let with_size = |count: i64| match size {
        Some(size) => step
            .clone()
            .with_query(&size.name, &count.min(bounds(size).1.unwrap_or(count)).to_string()),
        None => step.clone(),
    };
    let mut first_page = with_size(SMALL_SIZE);
    for (names, number) in [(PAGE_NAMES, "1"), (OFFSET_NAMES, "0")] {
        if let Some(required) = parameter(list, names).filter(|one| one.is_required) {
            first_page = first_page.with_query(&required.name, number);
        }
    }
    let response = probe.send(&first_page, session).await;
    if !response.is_success() {
        return Err(response.describe(&step));
    }
    let mut places = items.locate(&response.json);
    places.retain(|(path, _)| path.is_in_array());
    let mut error = format!("{} does not return the written values", step.name());
    for (path, marker) in places.into_iter().take(3) {
        for paging in pagings(list, &response.json) {
            let (path, marker) = (path.clone(), marker.clone());
            let mut read_back = ReadBack {
                step: with_size(SMALL_SIZE),
                paging,
                path,
                marker,
                has_marked_items: false,
            };
            // Small pages show that the paging works. A large collection has too many of them.
            if size.is_some() && read_back.paging != Paging::None {
                let Ok(values) = read_back.read(items, session, probe).await else { continue };
                if values.is_some_and(|values| read_back.count(values, items, probe).is_err()) {
                    continue;
                }
            }
            for count in SIZES.into_iter().take(if size.is_some() { SIZES.len() } else { 1 }) {
                read_back.step = with_size(count);
                match read_back.verify(items, session, probe).await {
                    Ok(counts) => {
                        let is_marked =
                            |value: &String| is_marker_of_a_run(&read_back.marker, value);
                        read_back.has_marked_items = counts.keys().any(is_marked);
                        return Ok(read_back);
                    }
                    Err(reason) => error = reason,
                }
            }
        }
    }
    Err(error)
}

/// Returns the ways in which the list may be paginated: the documented ones, none, and common ones.
fn pagings(list: &ApiOperation, first_page: &Value) -> Vec<Paging> {
    let mut pagings = Vec::new();
    if let Some(page) = parameter(list, PAGE_NAMES) {
        let default = page.schema.schema_data.default.as_ref().and_then(Value::as_i64);
        let firsts = if default.or(bounds(page).0) == Some(1) { [1, 0] } else { [0, 1] };
        pagings.extend(firsts.map(|first| Paging::Page(page.name.clone(), first)));
    }
    pagings.extend(parameter(list, OFFSET_NAMES).map(|offset| Paging::Offset(offset.name.clone())));
    if let (Some(cursor), Some(next)) =
        (parameter(list, CURSOR_NAMES), find_key(first_page, NEXT_KEYS))
    {
        pagings.push(Paging::Cursor(cursor.name.clone(), next));
    }
    let page = |first| Paging::Page("page".to_owned(), first);
    for paging in [Paging::None, page(0), page(1), Paging::Offset("offset".to_owned())] {
        if !pagings.contains(&paging) {
            pagings.push(paging);
        }
    }
    pagings
}

fn parameter<'a>(list: &'a ApiOperation, names: &str) -> Option<&'a ApiParameter> {
    names
        .split(' ')
        .find_map(|name| list.query.iter().find(|one| words(&one.name).concat() == name))
}

/// Returns the minimum and the maximum of an integer parameter.
fn bounds(parameter: &ApiParameter) -> (Option<i64>, Option<i64>) {
    match &parameter.schema.schema_kind {
        SchemaKind::Type(Type::Integer(integer)) => (
            integer.minimum.map(|min| min.saturating_add(integer.exclusive_minimum.into())),
            integer.maximum.map(|max| max.saturating_sub(integer.exclusive_maximum.into())),
        ),
        _ => (None, None),
    }
}

/// Returns true if a run may write `value` too.
fn is_marker_of_a_run(template: &str, value: &str) -> bool {
    let (prefix, suffix) = template.split_once("${id}").unwrap_or_default();
    let id = value.strip_prefix(prefix).and_then(|rest| rest.strip_suffix(suffix));
    id.and_then(|id| id.parse().ok()).is_some_and(|id| (1..FIRST_ID).contains(&id))
}
