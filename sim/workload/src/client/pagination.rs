//! Combines the responses of a paginated read into one result.
//!
//! A read fails if an item is on two pages. The order of the items then changed between the
//! requests, so the result could lack items or repeat them although the collection does not.

use std::collections::BTreeSet;

use serde_json::Value;
use squall_record::HttpResult;
use squall_scenario::file::ResponseExtractor;
use squall_scenario::file::client::{
    FlowRequest, OperationValue, PAGES_MAX, Pagination, encode_form_value,
};

use crate::client::extract::select;
use crate::client::template::{Variables, to_text};

/// The state of one paginated read.
pub(super) struct PageReader<'a> {
    request: &'a FlowRequest,
    pagination: &'a Pagination,
    /// The values of [`Pagination::Each`].
    values: Vec<Value>,
    page_count: usize,
    cursor: Option<String>,
    /// The identities of the items on all pages, and on the previous one.
    seen: BTreeSet<String>,
    previous: Vec<String>,
    item_count: usize,
    is_complete: bool,
    pub(super) elements: Vec<Value>,
}

impl<'a> PageReader<'a> {
    pub(super) fn new(
        request: &'a FlowRequest,
        pagination: &'a Pagination,
        values: Vec<Value>,
    ) -> Self {
        Self {
            request,
            pagination,
            is_complete: matches!(pagination, Pagination::Each { .. }) && values.is_empty(),
            values,
            page_count: 0,
            cursor: None,
            seen: BTreeSet::new(),
            previous: Vec::new(),
            item_count: 0,
            elements: Vec::new(),
        }
    }

    /// Returns the next request and sets its variable, or returns `None` after the last page.
    pub(super) fn next_request(&self, variables: &mut Variables) -> Option<FlowRequest> {
        if self.is_complete {
            return None;
        }
        let query = match self.pagination {
            Pagination::Page { parameter, first } => {
                Some((parameter, (*first as usize + self.page_count).to_string()))
            }
            Pagination::Offset { parameter } => Some((parameter, self.item_count.to_string())),
            Pagination::Cursor { parameter, .. } => self.cursor.clone().map(|at| (parameter, at)),
            Pagination::Each { variable } => {
                variables.insert(variable.clone(), self.values[self.page_count].clone());
                None
            }
        };
        let mut request = self.request.clone();
        if let Some((name, value)) = query {
            let path = &mut request.url.value.path;
            let separator = if path.contains('?') { '&' } else { '?' };
            *path +=
                &format!("{separator}{}={}", encode_form_value(name), encode_form_value(&value));
        }
        Some(request)
    }

    /// Adds a response. `output` is the operation's value, or the reason why there is none.
    pub(super) fn add(
        &mut self,
        result: HttpResult,
        output: Result<Value, String>,
        body: &[u8],
    ) -> Result<(), String> {
        self.page_count += 1;
        match (self.pagination, result) {
            (Pagination::Each { .. }, _) => {
                if !matches!(result, HttpResult::Status(404 | 410)) {
                    match output? {
                        Value::Array(elements) => self.elements.extend(elements),
                        element => self.elements.push(element),
                    }
                }
                self.is_complete = self.page_count == self.values.len();
            }
            // Some servers reject a page after the last one.
            (_, HttpResult::Status(400 | 404 | 416)) if self.page_count > 1 => {
                self.is_complete = true;
            }
            _ => self.add_page(output?, &serde_json::from_slice(body).unwrap_or_default())?,
        }
        if !self.is_complete && self.page_count == PAGES_MAX {
            return Err(format!("the read needs more than {PAGES_MAX} requests"));
        }
        Ok(())
    }

    fn add_page(&mut self, output: Value, json: &Value) -> Result<(), String> {
        let items = self.identities(&output, json);
        let (Value::Array(elements), Some(items)) = (output, items) else {
            return Err("the page is not an array".to_owned());
        };
        if items == self.previous {
            // Some servers return the nearest page for a number that is out of range, such as 0.
            let is_page_one = matches!(self.pagination, Pagination::Page { first: 0, .. });
            self.is_complete = items.is_empty() || !(is_page_one && self.page_count == 2);
            return Ok(());
        }
        if items.iter().any(|item| self.seen.contains(item)) {
            return Err("an item is on two pages, so their order is not stable".to_owned());
        }
        self.is_complete = items.is_empty();
        if let Pagination::Cursor { next, .. } = self.pagination {
            let cursor = select(json, next).filter(|cursor| !cursor.is_null() && cursor != "");
            self.cursor = cursor.map(|cursor| to_text(&cursor).into_owned());
            self.is_complete |= self.cursor.is_none();
        }
        self.item_count += items.len();
        self.seen.extend(items.iter().cloned());
        self.previous = items;
        self.elements.extend(elements);
        Ok(())
    }

    /// Returns the id of each item on a page, or the whole item if it has no id.
    fn identities(&self, output: &Value, json: &Value) -> Option<Vec<String>> {
        let OperationValue::Output(ResponseExtractor::Json(path)) =
            &self.request.operation.as_ref()?.value
        else {
            return Some(output.as_array()?.iter().map(Value::to_string).collect());
        };
        let items = select(json, &path[..=path.iter().position(|step| step == "*")?])?;
        let identity = |item: &Value| {
            ["id", "_id", "uuid"].iter().find_map(|key| item.get(key)).unwrap_or(item).to_string()
        };
        Some(items.as_array()?.iter().map(identity).collect())
    }
}
