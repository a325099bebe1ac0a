//! Checks that successful responses are complete. If a client extracts a backend or a value, or if
//! some of its successful responses identify a database, then all of its successful responses must.
//!
//! Source: the original version of a reference system returns 200 with `{"error": …}` when its
//! database fails, which status counts alone do not reveal.

use squall_record::Name;

use crate::prelude::*;

/// Every successful response has the `backend`, `database` and `value` that its client normally
/// extracts.
#[derive(Clone, Debug, Default, Deserialize, Serialize, JsonSchema)]
#[serde(default)]
pub struct NoEmptySuccess {
    /// For each client, whether it extracts a backend and whether it extracts a value.
    #[serde(skip)]
    #[schemars(skip)]
    reads: BTreeMap<String, (bool, bool)>,
}

/// Ignores `reads`, which is derived from the scenario.
impl PartialEq for NoEmptySuccess {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl InvariantCheck for NoEmptySuccess {
    const NAME: &str = "no-empty-success";

    fn check(&self, run: &CheckedRun<'_>) -> Result<InvariantResult, String> {
        let ok = || run.requests.iter().filter(|request| request.is_ok());
        let mut expected: BTreeMap<&Name, [bool; 3]> = BTreeMap::new();
        for request in ok() {
            let expected = expected.entry(&request.client).or_default();
            for (any, this) in expected.iter_mut().zip(extracted_fields(request)) {
                *any |= this;
            }
        }
        for (client, expected) in &mut expected {
            if let Some((backend, value)) = self.reads.get(client.as_str()) {
                expected[0] |= backend;
                expected[2] |= value;
            }
        }
        let is_empty = |request: &RequestRecord| {
            expected.get(&request.client) != Some(&extracted_fields(request))
        };
        Ok(requests::check_requests(ok(), is_empty, "as complete as others"))
    }

    fn bind(&mut self, requirements: &mut InvariantRequirements<'_>) {
        let clients = requirements.clients().iter();
        let reads = clients.map(|one| (one.name.to_owned(), (one.names_backend, one.reads_number)));
        self.reads = reads.collect();
    }
}

fn extracted_fields(request: &RequestRecord) -> [bool; 3] {
    [request.backend.is_some(), request.database.is_some(), request.value.is_some()]
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixtures::{by, evaluate, fails, ok, record, status};

    #[test]
    fn fails_when_one_successful_response_does_not_name_its_backend() {
        let InvariantResult { passed, detail, .. } =
            evaluate(&NoEmptySuccess::default(), &record(vec![by(0, "a"), ok(1), by(2, "b")]));
        assert_eq!(passed, Some(false));
        assert!(
            detail
                .starts_with("1 of 3 not as complete as others; the first: load, sent at 1.000 s"),
            "{detail}"
        );
    }

    #[test]
    fn fails_when_no_response_contains_the_value_the_client_should_extract() {
        let reads = BTreeMap::from([("load".to_owned(), (false, true))]);
        let result = evaluate(&NoEmptySuccess { reads }, &record(vec![ok(0), ok(1)]));
        assert_eq!(result.passed, Some(false), "{}", result.detail);
    }

    #[test]
    fn failed_requests_are_ignored() {
        let record = record(vec![by(0, "a"), fails(1), status(2, 503)]);
        assert_eq!(evaluate(&NoEmptySuccess::default(), &record).passed, Some(true));
    }

    #[test]
    fn passes_when_the_client_extracts_nothing_from_responses() {
        assert_eq!(
            evaluate(&NoEmptySuccess::default(), &record(vec![ok(0), ok(1)])).passed,
            Some(true)
        );
    }
}
