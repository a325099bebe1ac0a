//! `sequence`: a pattern for the requests of a phase, in send order.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::file::Located;
use crate::file::values::{As, NonEmptyList, RawNames, is_default, texts};
use crate::units::{Comparison, CountIs, TimeIs};

/// A group of consecutive requests that meet the same conditions.
#[derive(Clone, Debug, PartialEq, Deserialize, Serialize, JsonSchema)]
pub struct RequestRun {
    /// Number of requests in the group: `6`, `>= 1`, `5..9`.
    #[serde(with = "As::<CountIs>")]
    pub requests: Comparison,
    /// Allowed statuses or failures, such as `200` or `timeout`. Default: any.
    #[serde(default, skip_serializing_if = "is_default", with = "As::<NonEmptyList<String>>")]
    pub status: Vec<String>,
    /// Backends that may serve the requests. Default: any.
    #[serde(default, skip_serializing_if = "is_default", with = "As::<RawNames>")]
    pub backend: Vec<Located<String>>,
    /// Databases that may serve the requests. Default: any.
    #[serde(default, skip_serializing_if = "is_default", with = "As::<RawNames>")]
    pub database: Vec<Located<String>>,
    /// Condition on each request's time to its response or failure: `< 1s`. Default: any.
    pub latency: Option<TimeIs>,
}

impl fmt::Display for RequestRun {
    /// Formats as `6 with database pg1 and latency < 1s`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut with = Vec::new();
        let lists = [
            ("status", self.status.join(" or ")),
            ("backend", texts(&self.backend).join(" or ")),
            ("database", texts(&self.database).join(" or ")),
        ];
        for (key, list) in lists {
            if !list.is_empty() {
                with.push(format!("{key} {list}"));
            }
        }
        with.extend(self.latency.iter().map(|latency| format!("latency {latency}")));
        let what = if with.is_empty() {
            "of any kind".to_owned()
        } else {
            format!("with {}", with.join(" and "))
        };
        write!(f, "{} {what}", self.requests)
    }
}
