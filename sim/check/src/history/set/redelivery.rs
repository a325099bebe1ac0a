//! Finds the elements that were delivered more often than others, although there was no fault.

use std::collections::BTreeMap;

use squall_history::{Anomaly, Finding, History};
use squall_record::{AnomalyKind, Outcome};

/// Checks the last read before the first fault, at `fault_us`. A read may contain each element several times, and
/// an element has all its occurrences only after `lag_us`. Returns `None` if no element exceeds an earlier one.
pub(super) fn check(history: &History<'_>, fault_us: Option<u64>, lag_us: u64) -> Option<Finding> {
    let with = |f: &'static str| {
        let all = history
            .entries
            .iter()
            .filter(move |it| it.f.as_str() == f && it.outcome == Outcome::Ok);
        all.filter(|it| fault_us.is_none_or(|at_us| it.completed_us < at_us))
    };
    let read = with("read").next_back()?;
    let mut counts = BTreeMap::<String, usize>::new();
    for element in read.output.as_array()? {
        *counts.entry(element.to_string()).or_default() += 1;
    }

    let adds = with("add").filter_map(|add| Some((add, *counts.get(&add.input.to_string())?)));
    let (rarest, usual) = adds.clone().min_by_key(|(_, count)| *count)?;
    let repeated = Vec::from_iter(adds.filter(|(add, count)| *count > usual && add.id > rarest.id));
    let (add, count) = repeated.first()?;
    let detail = format!(
        "without a fault, {} occurs {count} times, and {} only {usual}",
        add.input, rarest.input
    );

    if rarest.completed_us + lag_us > read.invoked_us {
        // No later read can decide it once there is a fault.
        return fault_us.is_none().then_some(Finding::Inconclusive(detail));
    }
    Some(Finding::Invalid(vec![Anomaly {
        kind: AnomalyKind::Duplicated,
        class: "duplicated",
        count: repeated.len(),
        detail,
        operations: vec![add.id, read.id],
        writes: repeated.iter().map(|(add, _)| add.id).collect(),
        ..Anomaly::default()
    }]))
}
