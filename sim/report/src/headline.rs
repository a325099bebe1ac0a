//! The text that follows the verdict in the headline of every report.

use squall_record::{RunRecord, Summary, Verdict};

use crate::impact;

/// Returns the failed check of a failed run, the reason for an inconclusive run, or the client
/// impact of a run that passed.
pub(crate) fn detail(record: &RunRecord) -> Option<String> {
    let summary = &record.summary;
    match summary.verdict {
        Verdict::Passed => impact::summarize(record),
        Verdict::Failed => describe_checks(summary, Some(false)),
        Verdict::Inconclusive => describe_checks(summary, None).or_else(|| {
            Some("the scenario has no checks; add `expect` or `invariants`".to_owned())
        }),
    }
}

/// Describes the first check with this result, invariants first, and counts the others.
fn describe_checks(summary: &Summary, result: Option<bool>) -> Option<String> {
    let invariants = summary.invariants.iter().filter(|one| one.passed == result);
    let invariants = invariants.map(|one| match result {
        Some(_) => format!("{} is violated", one.name),
        None => unevaluated(&one.name, &one.detail),
    });
    let expectations = summary.phases.iter().flat_map(|phase| {
        phase.expectations.iter().filter(|one| one.passed == result).map(|one| {
            let name = format!("{} in \"{}\"", one.what, phase.name);
            match result {
                Some(_) => format!("{name} was {}, expected {}", one.actual, one.expected),
                None => unevaluated(&name, &one.actual),
            }
        })
    });
    let mut all = invariants.chain(expectations);
    let first = all.next()?;
    let word = if result.is_some() { "failed" } else { "inconclusive" };
    Some(match all.count() {
        0 => first,
        1 => format!("{first}; 1 more {word} check"),
        more => format!("{first}; {more} more {word} checks"),
    })
}

fn unevaluated(name: &str, reason: &str) -> String {
    format!("cannot evaluate {name} ({})", reason.lines().next().unwrap_or_default())
}
