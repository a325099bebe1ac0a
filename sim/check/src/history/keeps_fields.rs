//! The `keeps-fields` invariant. See [`squall_history::keeps_fields`].

use squall_history::keeps_fields::{FUNCTIONS, check};
use squall_yaml::SingleOrMany;

use crate::history::check_history;
use crate::prelude::*;

/// In every `read` after the first fault, the item of each acknowledged `add` has the fields that it was added with.
#[derive(Clone, Debug, PartialEq, Deserialize, Serialize, JsonSchema)]
#[serde(default)]
pub struct KeepsFieldsInvariant {
    /// The clients or containers whose operations are checked. Names may contain `*`. Default: all.
    pub of: SingleOrMany<String>,
    /// The field of an item that has the value of its `add`. Default: `id`.
    pub id: String,
    /// The values that every item is added with: `{price: 25}`. Default: none.
    pub fields: BTreeMap<String, String>,
}

impl Default for KeepsFieldsInvariant {
    fn default() -> Self {
        Self { of: SingleOrMany::default(), id: "id".to_owned(), fields: BTreeMap::new() }
    }
}

impl InvariantCheck for KeepsFieldsInvariant {
    const NAME: &str = "keeps-fields";
    const CHECKS_HISTORY: bool = true;

    fn final_reads(&self) -> Option<FinalReads> {
        Some(FinalReads { lag: Some(Time(Duration::ZERO)) })
    }

    fn check(&self, run: &CheckedRun<'_>) -> Result<InvariantResult, String> {
        let fault_us = requests::faults_us(run).next().unwrap_or(0);
        check_history(run, &self.of, FUNCTIONS, |all| check(all, &self.id, &self.fields, fault_us))
    }
}
