//! Prints one line for each new or saved finding, and how to save the new ones.

use std::io::{self, Write};

use squall_record::sweep::{DistinctFailure, FindingStatus, SweepSummary, TrackedFinding};

use super::{run_count, share};
use crate::text::{BAD, GOOD, OPEN, QUIET};
use squall_record::untrusted::one_line;

/// Maximum length of a signature, in characters.
const SIGNATURE_MAX: usize = 100;

pub(super) fn write(out: &mut impl Write, summary: &SweepSummary) -> io::Result<()> {
    if !summary.findings.is_empty() {
        writeln!(out)?;
    }
    let name = |finding: &TrackedFinding| match summary.scenarios.len() {
        1 => one_line(&finding.signature.to_string(), SIGNATURE_MAX),
        _ => one_line(&format!("{}: {}", finding.scenario, finding.signature), SIGNATURE_MAX),
    };
    let width = summary.findings.iter().map(|it| name(it).chars().count()).max().unwrap_or(0);
    for finding in &summary.findings {
        let style = match finding.status {
            FindingStatus::New | FindingStatus::Ongoing => BAD,
            FindingStatus::Known | FindingStatus::Unseen => OPEN,
            FindingStatus::Fixed => GOOD,
        };
        let status = finding.status.as_str();
        let evidence = one_line(&evidence(finding), usize::MAX);
        write!(out, "  {style}{status:<7}{style:#}  {:<width$}   {evidence}", name(finding))?;
        if let Some(file) = &finding.file {
            let verb = if finding.status == FindingStatus::New { "saved as " } else { "" };
            write!(out, "   {verb}{}", one_line(file, usize::MAX))?;
        }
        writeln!(out)?;
    }
    let is_unsaved =
        |failure: &DistinctFailure| failure.signature.is_some() && !summary.is_saved(failure);
    if summary.has_failed() && summary.failures.iter().any(is_unsaved) {
        writeln!(
            out,
            "\n  {QUIET}help{QUIET:#}: to save new failures and verify their fixes, repeat the sweep with `--shrink`"
        )?;
    }
    Ok(())
}

/// Describes the runs from which the status follows.
pub(crate) fn evidence(finding: &TrackedFinding) -> String {
    let TrackedFinding { now, before, .. } = finding;
    let runs = format!("{} of {}", now.failed, run_count(now.runs));
    match &finding.reason {
        Some(reason) => format!("{runs}; {reason}"),
        None if finding.status == FindingStatus::Fixed => {
            format!("{runs}; {} failed before (95% confidence)", share(before.failed, before.runs))
        }
        None => runs,
    }
}
