//! Collects the violations of one class into an anomaly.

use serde_json::Value;
use squall_record::AnomalyKind;

use crate::text::short;
use crate::{Anomaly, Entry, Finding};

/// The maximum number of values that a detail lists.
const LISTED: usize = 5;

/// The violations of one class. The example is the first that does not depend on timing, or else
/// the first.
pub(crate) struct Violations {
    anomaly: Anomaly,
    values: Vec<String>,
}

impl Violations {
    pub(crate) fn new(kind: AnomalyKind, class: &'static str) -> Self {
        Self { anomaly: Anomaly { kind, class, ..Anomaly::default() }, values: Vec::new() }
    }

    /// Adds a violation. `value` is the element that it concerns, if any, and `operations`
    /// starts with those that wrote it.
    pub(crate) fn add(
        &mut self,
        value: Option<&Value>,
        operations: &[Entry<'_>],
        depends_on_timing: bool,
        detail: impl FnOnce() -> String,
    ) {
        let anomaly = &mut self.anomaly;
        anomaly.count += 1;
        self.values.extend(value.filter(|_| anomaly.count <= LISTED).map(short));
        if matches!(
            anomaly.kind,
            AnomalyKind::Lost | AnomalyKind::Duplicated | AnomalyKind::Unfinished
        ) {
            let write = operations.iter().find(|entry| Some(entry.argument()) == value);
            anomaly.writes.extend(write.map(|entry| entry.id));
        }
        if anomaly.count == 1 || (anomaly.depends_on_timing && !depends_on_timing) {
            anomaly.detail = detail();
            anomaly.operations = operations.iter().map(|entry| entry.id).collect();
            anomaly.operations.sort_unstable();
            anomaly.operations.dedup();
            anomaly.depends_on_timing = depends_on_timing;
        }
    }

    /// Returns the finding for `classes`, or `None` if there are no violations.
    pub(crate) fn finding(classes: impl IntoIterator<Item = Self>) -> Option<Finding> {
        let found = classes.into_iter().filter(|class| class.anomaly.count > 0);
        let anomalies: Vec<Anomaly> = found.map(Self::into_anomaly).collect();
        (!anomalies.is_empty()).then_some(Finding::Invalid(anomalies))
    }

    fn into_anomaly(self) -> Anomaly {
        let Self { mut anomaly, values } = self;
        if values.len() > 1 {
            let more = if anomaly.count > values.len() { ", …" } else { "" };
            anomaly.detail = format!("{}{more}; {}", values.join(", "), anomaly.detail);
        }
        anomaly
    }
}

/// Returns true if the operations are from more than one source.
pub(crate) fn spans_sources(operations: &[Entry<'_>]) -> bool {
    operations.iter().any(|entry| entry.source != operations[0].source)
}
