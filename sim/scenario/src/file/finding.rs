//! `finding`: the identity and failure rate of a shrunk failure.
//!
//! Only sweeps use it. It has no effect on a run.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A failure that `squall shrink` has saved.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize, JsonSchema)]
pub struct SavedFinding {
    /// Name of the file that was shrunk. Sweeps of it try the findings in `squall/findings` next to it.
    pub source: String,
    /// Variant in which the failure was found. Only sweeps of that variant try it. Default: none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub variant: Option<String>,
    /// Signature of the failure.
    pub signature: String,
    /// Number of measured runs that had this failure. Default: not measured.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failed: Option<u32>,
    /// Number of measured runs in which the saved faults had an effect and the check passed. Default: not measured.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub passed: Option<u32>,
    /// Hash of the scenario and options that were measured. The counts apply only while it matches.
    pub digest: String,
    /// Other signatures that the same check had at that time. Default: none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub other_failures: Vec<String>,
    /// What the measured runs did not test, such as services without traffic. A run with other
    /// gaps does not show a fix. Default: none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub gaps: Vec<String>,
}
