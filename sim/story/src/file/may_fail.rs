//! `may_fail`: a failure that comes by chance, and that the author of a scenario knows.
//!
//! It concerns only sweeps. A single run that shows the failure has failed.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use squall_record::{Breach, Summary};
use squall_yaml::{FileProblems, Located, SingleOrMany};

use crate::units::Share;

/// A failure that some seeds show, and that does not fail a sweep.
#[derive(Clone, Debug, PartialEq, Deserialize, Serialize, JsonSchema)]
pub struct KnownFailure {
    /// The share of runs that may fail so. In a variant, `0%` takes back what the file says.
    pub share: Share,
    /// What does not hold in them, named as in `fails`. Everything else must hold in these runs, too.
    #[serde(rename = "in")]
    pub judgements: SingleOrMany<Located<String>>,
    /// Why these runs fail.
    pub because: String,
}

impl KnownFailure {
    /// Whether a run has failed in this way, and has shown that everything else holds.
    pub fn explains(&self, summary: &Summary) -> bool {
        let breaches = Breach::all_of(summary);
        let is_known =
            |breach: &Breach| self.judgements.0.iter().any(|name| name.value == breach.to_string());
        !breaches.is_empty() && breaches.iter().chain(&Breach::possible_in(summary)).all(is_known)
    }
}

pub(super) fn read(
    Located { line, value }: Located<KnownFailure>,
    problems: &mut FileProblems,
) -> Option<KnownFailure> {
    if value.share.0 == 0.0 {
        return None;
    }
    if value.share.0 >= 1.0 {
        let help = "keep a failure that every seed shows with `fails`";
        problems.complain(line, "`may_fail` allows all runs to fail", help);
    }
    if value.judgements.0.is_empty() {
        let help = "name invariants or expectations under `in`";
        problems.complain(line, "`may_fail` does not say what may fail", help);
    }
    let because = value.because.trim().to_owned();
    if because.is_empty() {
        let help = "write under `because` what happens in these runs";
        problems.complain(line, "`may_fail` does not say why", help);
    }
    Some(KnownFailure { because, ..value })
}
