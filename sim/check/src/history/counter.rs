//! The `counter` invariant. See [`squall_history::counter`].

use squall_history::counter::{CounterOptions, FUNCTIONS, check};
use squall_yaml::SingleOrMany;

use crate::history::check_history;
use crate::prelude::*;

/// No `read` exceeds the sum of the `add` operations that may have taken effect, and the final
/// `read` includes every acknowledged `add`.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize, JsonSchema)]
#[serde(default)]
pub struct CounterInvariant {
    /// The clients or containers whose operations are checked. Names may contain `*`. Default: all.
    pub of: SingleOrMany<String>,
    /// The initial value. Default: 0.
    pub from: i64,
    /// Requires every read to include the increments that were acknowledged at least this long
    /// before it. `0s` forbids stale reads. Default: only the final read must include them.
    pub max_lag: Option<Time>,
    /// Whether a read may exceed the sum of the increments.
    pub allow_duplicates: bool,
}

impl InvariantCheck for CounterInvariant {
    const NAME: &str = "counter";
    const CHECKS_HISTORY: bool = true;

    fn check(&self, run: &CheckedRun<'_>) -> Result<InvariantResult, String> {
        let Self { from, allow_duplicates, .. } = *self;
        let (max_lag_us, last_fault_us) = (self.max_lag.map(us), requests::faults_us(run).max());
        let options = CounterOptions { from, max_lag_us, allow_duplicates, last_fault_us };
        check_history(run, &self.of, FUNCTIONS, |all| check(all, options))
    }
}

#[cfg(test)]
mod tests {
    use squall_record::Operation;

    use super::*;
    use crate::fixtures::{evaluate, fault, ok, record_with_events};

    /// Returns an operation that is invoked at `at_s` and completes 1 ms later.
    fn operation(at_s: u64, f: &str, value: i64, outcome: Outcome) -> RequestRecord {
        let operation = Operation {
            source: "load".into(),
            process: "0".into(),
            f: f.into(),
            input: value.into(),
            output: value.into(),
            key: serde_json::Value::Null,
            node: None,
            outcome,
            error: None,
            invoked_us: at_s * 1_000_000,
            invoke_index: at_s * 2,
            complete_index: Some(at_s * 2 + 1),
            owner: Default::default(),
        };
        RequestRecord { operation: Some(Box::new(operation)), ..ok(at_s) }
    }

    #[test]
    fn reads_are_bounded_by_operations() {
        let add = |at_s, outcome| operation(at_s, "add", 1, outcome);
        let read = |at_s, value| operation(at_s, "read", value, Outcome::Ok);
        let (pass, fail) = (Some(true), Some(false));
        for (what, later, by_default, without_lag) in [
            ("included", vec![read(3, 1)], pass, pass),
            ("applied twice", vec![read(3, 2)], fail, fail),
            (
                "indeterminate, applied",
                vec![add(2, Outcome::Indeterminate), read(3, 2)],
                pass,
                pass,
            ),
            ("indeterminate, lost", vec![add(2, Outcome::Indeterminate), read(3, 1)], pass, pass),
            ("failed but applied", vec![add(2, Outcome::Failed), read(3, 2)], fail, fail),
            ("read before the add", vec![read(2, 2), add(3, Outcome::Ok), read(4, 2)], fail, fail),
            ("stale, then included", vec![read(2, 0), read(3, 1)], pass, fail),
            ("loss or lag", vec![read(3, 0)], None, fail),
            ("lost", vec![read(2, 1), read(30, 0)], fail, fail),
            ("never read", vec![], None, None),
            ("half unread", vec![read(2, 1), add(3, Outcome::Ok)], None, None),
        ] {
            let record = record_with_events(&[], [vec![add(1, Outcome::Ok)], later].concat());
            let strict =
                CounterInvariant { max_lag: Some(Duration::ZERO.into()), ..Default::default() };
            assert_eq!(
                evaluate(&CounterInvariant::default(), &record).passed,
                by_default,
                "{what}"
            );
            assert_eq!(evaluate(&strict, &record).passed, without_lag, "{what}");
        }
        let record = record_with_events(&[], vec![add(1, Outcome::Ok), read(30, 4)]);
        for (from, passed) in [(2, false), (3, true), (4, false)] {
            let counter = CounterInvariant { from, ..Default::default() };
            assert_eq!(evaluate(&counter, &record).passed, Some(passed), "from {from}");
        }
        let history = vec![add(1, Outcome::Ok), read(2, 1), add(6, Outcome::Ok)];
        let record = record_with_events(&[fault(5)], history);
        assert_eq!(evaluate(&CounterInvariant::default(), &record).passed, None);
    }
}
