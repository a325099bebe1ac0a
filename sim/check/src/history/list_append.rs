//! The `list-append` invariant. See [`squall_history::list_append`].

use squall_history::Limits;
use squall_history::list_append::{Consistency, FUNCTIONS, check};
use squall_yaml::SingleOrMany;

use crate::history::check_history;
use crate::prelude::*;

/// Transactions that append to lists and read them satisfy a consistency model.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize, JsonSchema)]
#[serde(default)]
pub struct ListAppendInvariant {
    /// The clients or containers whose operations are checked. They must include every writer.
    /// Names may contain `*`. Default: all.
    pub of: SingleOrMany<String>,
    /// The model that determines which anomalies are violations. Default: serializable.
    pub consistency: Consistency,
}

impl InvariantCheck for ListAppendInvariant {
    const NAME: &str = "list-append";
    const CHECKS_HISTORY: bool = true;

    fn check(&self, run: &CheckedRun<'_>) -> Result<InvariantResult, String> {
        check_history(run, &self.of, FUNCTIONS, |all| {
            check(all, self.consistency, Limits::default())
        })
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{from_value, json};

    use super::*;
    use crate::fixtures::{evaluate, ok, record};

    #[test]
    fn write_skew_violates_the_default_model_but_not_snapshot_isolation() {
        let transaction = |process: &str, index: u64, output| {
            let operation = json!({
                "source": "tests", "process": process, "f": "txn", "output": output,
                "outcome": Outcome::Ok, "invoked_us": 0, "invoke_index": index,
            });
            RequestRecord { operation: from_value(operation).unwrap(), ..ok(0) }
        };
        let record = record(vec![
            transaction("0", 0, json!([["append", "x", 1], ["r", "x", [1]], ["r", "y", []]])),
            transaction("1", 1, json!([["append", "y", 1], ["r", "x", []]])),
        ]);
        let result = evaluate(&ListAppendInvariant::default(), &record);
        assert_eq!((result.passed, result.cycle.len()), (Some(false), 2));
        assert!(result.detail.contains("G2-item"), "{}", result.detail);

        let snapshot: ListAppendInvariant =
            from_value(json!({"consistency": "snapshot-isolation"})).unwrap();
        assert_eq!(evaluate(&snapshot, &record).passed, Some(true));
    }
}
