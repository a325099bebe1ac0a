//! Checks that every request got an HTTP response with any status: none timed out, was refused or
//! was reset.
//!
//! Source: the fault-tolerance reference system with two databases and two backends, which promises
//! that "the application remains available" while one of either is down.

use crate::prelude::*;

/// Every request got an HTTP response, with any status.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize, JsonSchema)]
pub struct EveryRequestAnswered;

impl InvariantCheck for EveryRequestAnswered {
    const NAME: &str = "every-request-answered";

    fn check(&self, run: &CheckedRun<'_>) -> Result<InvariantResult, String> {
        let unanswered = |one: &RequestRecord| !requests::is_answered(one);
        let result = requests::check_requests(&run.requests, unanswered, "answered");
        Ok(requests::under_faults(run, result))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixtures::{evaluate, fails, ok, record, status};

    #[test]
    fn server_error_counts_as_a_response() {
        let record = record(vec![ok(0), status(1, 500)]);
        assert_eq!(
            evaluate(&EveryRequestAnswered, &record),
            InvariantResult::pass("2 of 2 answered")
        );
    }

    #[test]
    fn fails_on_timeout() {
        let InvariantResult { passed, detail, .. } =
            evaluate(&EveryRequestAnswered, &record(vec![ok(0), fails(1), fails(2)]));
        assert_eq!(passed, Some(false));
        assert!(detail.starts_with("2 of 3 not answered; the first: load, sent at 1.000 s"));
    }

    #[test]
    fn inconclusive_without_requests() {
        assert_eq!(evaluate(&EveryRequestAnswered, &record(vec![])).passed, None);
    }
}
