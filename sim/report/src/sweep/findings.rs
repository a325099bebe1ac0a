//! Prints one line for each new or saved finding.

use std::io::{self, Write};

use squall_record::sweep::{FindingStatus, SweepSummary, TrackedFinding};

use super::{run_count, share};
use crate::text::{BAD, GOOD, OPEN, QUIET};
use crate::untrusted::one_line;

/// Maximum length of a signature, in characters.
const SIGNATURE_MAX: usize = 100;

pub(super) fn write(out: &mut impl Write, summary: &SweepSummary) -> io::Result<()> {
    if !summary.findings.is_empty() {
        writeln!(out)?;
    }
    for finding in &summary.findings {
        let style = match finding.status {
            FindingStatus::New | FindingStatus::Ongoing => BAD,
            FindingStatus::Unseen => OPEN,
            FindingStatus::Fixed => GOOD,
        };
        let place = match (&finding.file, finding.status) {
            (Some(file), FindingStatus::New) => format!("saved as {file}"),
            (Some(file), _) => file.clone(),
            (None, _) => "not saved; `--shrink` saves it".to_owned(),
        };
        writeln!(
            out,
            "  {style}{:<7}{style:#}  {}   {}   {QUIET}{}{QUIET:#}",
            finding.status.as_str(),
            one_line(&finding.signature, SIGNATURE_MAX),
            one_line(&evidence(finding), usize::MAX),
            one_line(&place, usize::MAX)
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
