//! The text that follows the verdict in the headline of every report.

use squall_record::{
    Invariant, PropertyKind, ReplacedContainers, RunRecord, Summary, THE_SYSTEM_STARTS, Verdict,
};

use squall_record::untrusted::one_line;

/// Maximum length of a check's name or detail in the headline, in characters.
const TEXT_MAX: usize = 300;

/// Returns the failed check of a failed run, or the reason for an inconclusive run.
pub(crate) fn detail(record: &RunRecord) -> Option<String> {
    let summary = &record.summary;
    match summary.verdict {
        Verdict::Passed => None,
        Verdict::Failed => describe_checks(summary, Some(false)),
        Verdict::Inconclusive if !summary.unsupported.is_empty() => describe_unsupported(summary),
        Verdict::Inconclusive => describe_checks(summary, None),
    }
}

/// Returns ` (web ran as a stub)` if the verdict does not cover the images of some containers.
pub(crate) fn replaced_containers(record: &RunRecord) -> String {
    ReplacedContainers::new(&record.origin.containers).verdict_suffix()
}

/// Describes the first unsupported behaviour, and counts the others.
fn describe_unsupported(summary: &Summary) -> Option<String> {
    // The limit is higher than for checks, because the remedy is at the end.
    let first = one_line(summary.unsupported.first()?, 4 * TEXT_MAX);
    Some(match summary.unsupported.len() - 1 {
        0 => first,
        more => format!("{first}; {more} more unsupported"),
    })
}

/// Describes the first check with this result, invariants first, and counts the others.
fn describe_checks(summary: &Summary, result: Option<bool>) -> Option<String> {
    let invariants = summary.invariants.iter().filter(|one| one.passed == result);
    let invariants = invariants.map(|one| match result {
        Some(_) => describe_violation(one),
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

pub(crate) fn describe_violation(check: &Invariant) -> String {
    let name = one_line(&check.name, TEXT_MAX);
    if includes_detail(check) {
        return format!("{name}: {}", one_line(&check.detail, TEXT_MAX));
    }
    match check.property.as_ref().map(|property| property.kind) {
        None if !check.evidence.is_empty() => one_line(&check.detail, TEXT_MAX),
        None if check.anomalies.is_empty() => format!("{name} is violated"),
        None => one_line(&check.statement(), TEXT_MAX),
        Some(PropertyKind::Unreachable) => format!("\"{name}\" was reached"),
        Some(_) => format!("\"{name}\" is violated"),
    }
}

/// Returns true if the check's detail states what happened briefly enough for the headline.
fn includes_detail(check: &Invariant) -> bool {
    let kind = check.property.as_ref().map(|property| property.kind);
    check.name == THE_SYSTEM_STARTS
        || matches!(kind, Some(PropertyKind::Command | PropertyKind::Test | PropertyKind::Default))
}

fn unevaluated(name: &str, reason: &str) -> String {
    let reason = one_line(reason.lines().next().unwrap_or_default(), TEXT_MAX);
    format!("cannot evaluate {} ({reason})", one_line(name, TEXT_MAX))
}
