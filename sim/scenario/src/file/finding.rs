//! `finding` and `accepted`: the identity and failure rate of a saved failure, and whether it is tolerated.
//!
//! They have no effect on a run of the file itself.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use squall_yaml::{FileProblems, Located};

/// A failure that Squall has saved.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize, JsonSchema)]
pub struct SavedFinding {
    /// Name of the file in which the failure was found. Its findings are in `squall/findings` next to it.
    pub source: String,
    /// Variant in which the failure was found. The finding applies only to it. Default: none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub variant: Option<String>,
    /// The `--file` and `--profile` options with which it was found. The finding applies only with them. Default: none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub options: Vec<String>,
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
    /// The value of the top-level key `accepted`.
    #[serde(skip)]
    pub accepted: Option<String>,
}

pub(super) fn read(
    finding: Option<SavedFinding>,
    accepted: Option<Located<String>>,
    problems: &mut FileProblems,
) -> Option<SavedFinding> {
    let Some(Located { line, value }) = accepted else { return finding };
    if finding.is_none() {
        let help = "add it to the finding's file in `squall/findings`";
        problems.add_with_help(line, "only a saved finding can be accepted", help);
    } else if ["", "true", "false", "yes", "no"].contains(&value.trim()) {
        let help = "write why the failure is tolerated, or remove the key";
        problems.add_with_help(line, "`accepted` needs a reason", help);
    }
    Some(SavedFinding { accepted: Some(value), ..finding? })
}
