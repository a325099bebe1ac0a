//! `finding` and `accepted`: the identity and failure rate of a saved failure, and whether it is tolerated.
//!
//! They have no effect on a run of the file itself.

use std::collections::BTreeSet;
use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use squall_record::{Signature, signature};
use squall_yaml::{FileProblems, Located, scalar};

use crate::units::Time;

/// A failure that Squall has saved.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize, JsonSchema)]
pub struct SavedFinding {
    /// Number of the file's format. Default: the file is from 0.3.0 or earlier.
    #[serde(default)]
    pub format: u32,
    /// Name of the file in which the failure was found. Its findings are in `squall/findings` next to it.
    pub source: String,
    /// Variant in which the failure was found. The finding applies only to it. Default: none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub variant: Option<String>,
    /// The `--file` and `--profile` options with which it was found. The finding applies only with them. Default: none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub options: Vec<String>,
    /// Signature of the failure.
    #[serde(with = "signature::as_text")]
    #[schemars(with = "String")]
    pub signature: Signature,
    /// Longest time between a fault and a write or request that the failure affected, or `any`. `accepted` covers
    /// twice this time, and at least 2s, but only this time if all writes are lost. Default: measured when it is first needed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub size: Option<FailureSize>,
    /// Number of measured runs that had this failure. Default: not measured.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failed: Option<u32>,
    /// Number of measured runs in which the saved faults had an effect and the check passed. Default: not measured.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub passed: Option<u32>,
    /// The options of the measured runs, and the requests of this file that they lacked. Default: unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub measured_with: Option<BTreeSet<String>>,
    /// Hash of the scenario and options that were measured. The counts apply only while it matches or, for a
    /// default scenario, while `measured_with` does.
    pub digest: String,
    /// Other signatures that the same check had at that time. Default: none.
    #[serde(default, skip_serializing_if = "Vec::is_empty", with = "signature::as_texts")]
    #[schemars(with = "Vec<String>")]
    pub other_failures: Vec<Signature>,
    /// What the measured runs did not test, such as services without traffic. A run with other
    /// gaps does not show a fix. `*` allows any gap. Default: none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub gaps: Vec<String>,
    /// The value of the top-level key `accepted`.
    #[serde(skip)]
    pub accepted: Option<String>,
}

impl SavedFinding {
    /// Returns true if a run with this gap can show a fix.
    pub fn allows_gap(&self, gap: &str) -> bool {
        self.gaps.iter().any(|known| known == gap || known == "*")
    }
}

/// How far from a fault a failure reaches. `None` is any distance.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FailureSize(pub Option<Duration>);

scalar!(
    FailureSize,
    "a duration or `any`",
    ["1s", "any"],
    |text| Ok(Self((text != "any").then(|| text.parse::<Time>()).transpose()?.map(|it| it.0))),
    |size| size.0.map_or("any".to_owned(), |it| Time(it).to_string()),
);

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
