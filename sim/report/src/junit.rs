//! Writes a run's checks as JUnit XML for CI: one test suite per phase, and one for the invariants.
//!
//! An inconclusive check is an error rather than a skipped test, because skipped tests are easily
//! overlooked and the run has not passed.

use std::io::{self, Write};

use squall_record::{RunRecord, Verdict};

use crate::checks::{self, CheckRow};
use crate::containers;
use crate::escape::HtmlEscaped;

/// A marker near the start of the file that identifies it as Squall's output.
pub const MARK: &str = "<!-- Written by Squall -->";

/// Name of the test suite that holds the invariants.
const WHOLE: &str = "the whole run";

pub fn write(out: &mut impl Write, record: &RunRecord) -> io::Result<()> {
    let summary = &record.summary;
    let phases = summary.phases.iter().map(|phase| {
        let length_ms = phase.to_ms.saturating_sub(phase.from_ms);
        (phase.name.as_str(), length_ms, checks::expectations(phase).collect())
    });
    let whole = (WHOLE, summary.virtual_ms, checks::invariants(summary).collect());
    let mut suites: Vec<(&str, u64, Vec<CheckRow<'_>>)> = phases.chain([whole]).collect();
    suites.retain(|(.., cases)| !cases.is_empty());
    if suites.is_empty() && summary.verdict != Verdict::Passed {
        let nothing = CheckRow {
            what: "verdict",
            phase: None,
            passed: None,
            detail: "the scenario has no checks".to_owned(),
        };
        suites.push((WHOLE, summary.virtual_ms, vec![nothing]));
    }

    let name = HtmlEscaped(&summary.scenario);
    writeln!(out, "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n{MARK}")?;
    let all = counts(suites.iter().flat_map(|(.., cases)| cases));
    writeln!(out, "<testsuites name=\"{name}\"{all}>")?;
    let replay = record.origin.replay.as_ref();
    let replay = replay.map(|it| format!("\nreplay: {}", it.command("run")));
    let replay = replay.unwrap_or_default();
    let mut properties = properties(record);
    for (suite, time_ms, cases) in &suites {
        let (suite, time_s) = (HtmlEscaped(suite), *time_ms as f64 / 1e3);
        let counts = counts(cases);
        writeln!(out, "  <testsuite name=\"{suite}\" time=\"{time_s:.3}\"{counts}>")?;
        write!(out, "{}", std::mem::take(&mut properties))?;
        for case in cases {
            let (what, detail) = (HtmlEscaped(case.what), HtmlEscaped(&case.detail));
            write!(out, "    <testcase classname=\"{name}.{suite}\" name=\"{what}\"")?;
            let problem = match case.passed {
                Some(true) => {
                    writeln!(out, "/>")?;
                    continue;
                }
                Some(false) => "failure",
                None => "error",
            };
            let replay = HtmlEscaped(&replay);
            writeln!(
                out,
                ">\n      <{problem} message=\"{detail}\">{detail}{replay}</{problem}>\n    </testcase>"
            )?;
        }
        writeln!(out, "  </testsuite>")?;
    }
    writeln!(out, "</testsuites>")
}

/// Returns the run's date and container implementations as properties. They go in the first suite,
/// because JUnit has no top-level properties.
fn properties(record: &RunRecord) -> String {
    let made = record.origin.build.iter();
    let made = made.map(|made| ("recorded".to_owned(), containers::describe_build(made)));
    let cast = record.origin.containers.iter();
    let cast = cast.map(|resolved| {
        (
            format!("{} implementation", resolved.name),
            containers::describe_with_assumptions(resolved),
        )
    });
    let lines = made.chain(cast).map(|(name, value)| {
        let (name, value) = (HtmlEscaped(&name), HtmlEscaped(&value));
        format!("      <property name=\"{name}\" value=\"{value}\"/>\n")
    });
    let lines: String = lines.collect();
    if lines.is_empty() { lines } else { format!("    <properties>\n{lines}    </properties>\n") }
}

fn counts<'a>(cases: impl IntoIterator<Item = &'a CheckRow<'a>>) -> String {
    let all: Vec<Option<bool>> = cases.into_iter().map(|case| case.passed).collect();
    let count = |holds| all.iter().filter(|one| **one == holds).count();
    let (tests, failures, errors) = (all.len(), count(Some(false)), count(None));
    format!(" tests=\"{tests}\" failures=\"{failures}\" errors=\"{errors}\"")
}
