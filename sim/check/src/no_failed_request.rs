//! Checks that every request got a successful status (200 to 399).
//!
//! Source: the screenshots of the fault-tolerance reference system with two databases and two
//! backends, in which all responses are 200 with one database or backend down.

use crate::prelude::*;

/// Every request got an expected response with a status below 400.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize, JsonSchema)]
pub struct NoFailedRequest;

impl InvariantCheck for NoFailedRequest {
    const NAME: &str = "no-failed-request";

    fn check(&self, run: &CheckedRun<'_>) -> Result<InvariantResult, String> {
        let result = requests::check_requests(&run.requests, |one| !one.is_ok(), "successful");
        Ok(requests::under_faults(run, result))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixtures::{evaluate, fails, fault, ok, record, status};

    #[test]
    fn passes_when_all_requests_succeed() {
        assert_eq!(evaluate(&NoFailedRequest, &record(vec![ok(0), ok(1)])).passed, Some(true));
    }

    #[test]
    fn inconclusive_when_all_requests_precede_the_fault() {
        let mut record = record(vec![ok(0), ok(1)]);
        record.events = vec![fault(5)];
        let result = evaluate(&NoFailedRequest, &record);
        assert_eq!(result.passed, None);
        assert!(result.detail.ends_with("since the first fault, at 5.000 s"));
        record.requests.push(ok(6));
        assert_eq!(evaluate(&NoFailedRequest, &record).passed, Some(true));
    }

    #[test]
    fn fails_on_error_status() {
        let InvariantResult { passed, detail, .. } =
            evaluate(&NoFailedRequest, &record(vec![ok(0), status(1, 502)]));
        assert_eq!(passed, Some(false));
        assert!(detail.contains("1 of 2 not successful"), "{detail}");
        assert!(detail.contains("502"), "{detail}");
    }

    #[test]
    fn blames_the_failed_one_of_simultaneous_requests() {
        let record = record(vec![ok(0), status(0, 502)]);
        let results = crate::check_run(&[NoFailedRequest.into()], CheckedRun::new(&record));
        assert_eq!(results[0].blames, [1]);
    }

    #[test]
    fn fails_on_timeout() {
        assert_eq!(evaluate(&NoFailedRequest, &record(vec![ok(0), fails(1)])).passed, Some(false));
    }
}
