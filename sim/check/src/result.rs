//! The result of checking one invariant.

use std::collections::BTreeMap;

use squall_record::{Anomaly, AnomalyKind, Dependency, RequestRecord};

/// The result of checking an invariant, with its metrics.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InvariantResult {
    /// Whether the invariant passed; `None` if inconclusive.
    pub passed: Option<bool>,
    /// A one-line explanation for the report.
    pub detail: String,
    pub metrics: BTreeMap<String, i64>,
    /// Indexes of the violating requests in the run record.
    pub blames: Vec<usize>,
    /// The dependency cycle of the violation, if it is one.
    pub cycle: Vec<Dependency>,
    /// The confirmed violations of a history checker.
    pub anomalies: Vec<Anomaly>,
    /// See [`squall_record::Invariant::read_back`].
    pub(crate) read_back: BTreeMap<String, u64>,
    /// The first violating request, if its index is not known.
    pub(crate) first: Option<Box<RequestRecord>>,
}

impl InvariantResult {
    pub fn new(passed: Option<bool>, detail: impl Into<String>) -> Self {
        let detail = detail.into();
        Self {
            passed,
            detail,
            metrics: BTreeMap::new(),
            blames: Vec::new(),
            cycle: Vec::new(),
            anomalies: Vec::new(),
            read_back: BTreeMap::new(),
            first: None,
        }
    }

    pub fn pass(detail: impl Into<String>) -> Self {
        Self::new(Some(true), detail)
    }

    pub fn fail(detail: impl Into<String>) -> Self {
        Self::new(Some(false), detail)
    }

    pub fn inconclusive(detail: impl Into<String>) -> Self {
        Self::new(None, detail)
    }

    /// Adds a metric to the result.
    pub fn metric(mut self, name: &str, value: impl TryInto<i64>) -> Self {
        let value = value.try_into().unwrap_or(i64::MAX);
        self.metrics.insert(name.to_owned(), value);
        self
    }

    /// Adds `count` violations of a known kind. Reports then look for their cause, as for a history checker.
    pub fn anomaly(mut self, kind: AnomalyKind, class: &str, count: usize) -> Self {
        self.anomalies.push(Anomaly { kind, class: class.to_owned(), count, writes: Vec::new() });
        self
    }

    /// Marks the first violating request.
    pub fn first_violation(self, request: &RequestRecord) -> Self {
        Self { first: Some(Box::new(request.clone())), ..self }
    }

    /// Marks these requests (indexes into the run record) as the violating ones.
    pub fn blame(mut self, requests: impl IntoIterator<Item = usize>) -> Self {
        self.blames.extend(requests);
        self
    }
}
