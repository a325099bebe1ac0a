//! Checks that no response has a 5xx status. Requests without a response are left to
//! [`crate::every_request_answered`].
//!
//! Source: the original versions of the reference systems turn every database failure into a 500,
//! which hides the cause from clients.

use crate::prelude::*;

/// No response has a 5xx status.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize, JsonSchema)]
pub struct NoServerError;

impl InvariantCheck for NoServerError {
    const NAME: &str = "no-server-error";

    fn check(&self, run: &CheckedRun<'_>) -> Result<InvariantResult, String> {
        let is_error = |one: &RequestRecord| matches!(one.outcome, HttpResult::Status(500..=599));
        let result = requests::check_requests(&run.requests, is_error, "free of server errors");
        Ok(requests::under_faults(run, result))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixtures::{evaluate, fails, ok, record, status};

    #[test]
    fn timeouts_and_client_errors_are_ignored() {
        let record = record(vec![ok(0), fails(1), status(2, 404)]);
        assert_eq!(evaluate(&NoServerError, &record).passed, Some(true));
    }

    #[test]
    fn fails_on_503() {
        assert_eq!(
            evaluate(&NoServerError, &record(vec![ok(0), status(1, 503)])).passed,
            Some(false)
        );
    }
}
