//! A request's `paginate` key: how one read is spread over several requests.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use squall_yaml::InvalidValue;

use super::extract::JsonPath;

/// Maximum number of requests in a paginated read. A longer read fails.
pub const PAGES_MAX: usize = 2000;

/// How the requests of a read differ from each other.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Pagination {
    /// A query parameter counts the pages from `first`.
    Page { parameter: String, first: u32 },
    /// A query parameter is the number of items to skip.
    Offset { parameter: String },
    /// A query parameter is the value at the JSON path `next` in the previous response.
    Cursor { parameter: String, next: Vec<String> },
    /// There is one request for each value that was collected in this variable.
    Each { variable: String },
}

/// Reads a collection with several requests. Set exactly one of `page`, `offset`, `cursor` and
/// `each`.
#[derive(Clone, Default, Deserialize, Serialize, JsonSchema)]
#[schemars(rename = "Pagination")]
pub(super) struct RawPagination {
    /// Name of the query parameter that holds the page number.
    page: Option<String>,
    /// Number of the first page. Requires `page`. Default: 1.
    first: Option<u32>,
    /// Name of the query parameter that holds the number of items to skip.
    offset: Option<String>,
    /// Name of the query parameter that holds a cursor. Requires `next`.
    cursor: Option<String>,
    /// JSON path of the cursor for the next page: `$.next_cursor`.
    next: Option<JsonPath>,
    /// Name of a variable that a `capture` with `collect` sets, in any client. Sends one request for
    /// each of its values. A status of 404 or 410 means that the item does not exist.
    pub(super) each: Option<String>,
}

impl RawPagination {
    pub(super) fn read(self) -> Result<Pagination, InvalidValue> {
        match (self.page, self.first, self.offset, self.cursor, self.next, self.each) {
            (Some(parameter), first, None, None, None, None) => {
                Ok(Pagination::Page { parameter, first: first.unwrap_or(1) })
            }
            (None, None, Some(parameter), None, None, None) => Ok(Pagination::Offset { parameter }),
            (None, None, None, Some(parameter), Some(JsonPath(next)), None) => {
                Ok(Pagination::Cursor { parameter, next })
            }
            (None, None, None, None, None, Some(variable)) => Ok(Pagination::Each { variable }),
            _ => Err(InvalidValue::new(
                "`paginate` needs exactly one of `page`, `offset`, `cursor` with `next`, and `each`",
                "write for example `paginate: {page: page}` or `paginate: {cursor: after, next: $.next}`",
            )),
        }
    }
}

impl From<&Pagination> for RawPagination {
    fn from(pagination: &Pagination) -> Self {
        let raw = Self::default();
        match pagination.clone() {
            Pagination::Page { parameter, first } => {
                Self { page: Some(parameter), first: (first != 1).then_some(first), ..raw }
            }
            Pagination::Offset { parameter } => Self { offset: Some(parameter), ..raw },
            Pagination::Cursor { parameter, next } => {
                Self { cursor: Some(parameter), next: Some(JsonPath(next)), ..raw }
            }
            Pagination::Each { variable } => Self { each: Some(variable), ..raw },
        }
    }
}
