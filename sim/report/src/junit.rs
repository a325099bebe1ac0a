//! Writes a run's checks as JUnit XML for CI: one test suite per phase, one for the invariants and
//! one for the properties.
//!
//! An inconclusive check is an error rather than a skipped test, because skipped tests are easily
//! overlooked and the run has not passed. An unmet property does not affect the verdict, and is
//! a skipped test.

use std::io::{self, Write};

use squall_record::{FailedCheck, RunRecord, Verdict};

use crate::checks::{self, CheckRow};
use crate::coverage::Coverage;
use crate::escape::HtmlEscaped;
use crate::{MARK, containers, evidence, headline, replay};
use squall_record::untrusted::printable;

/// Name of the test suite that holds the checks that belong to no phase.
const WHOLE_RUN: &str = "the whole run";

/// Name of the test suite that holds the experiments. Each has its own replay command.
const EXPERIMENTS: &str = "experiments";

pub fn write(out: &mut impl Write, record: &RunRecord) -> io::Result<()> {
    let warning = replay::warning(record.nondeterminism());
    let warning = warning.map(|text| format!("\nwarning: {text}"));
    let command = replay::command(record).map(|command| format!("\nreplay: {command}"));
    let replay: String = warning.into_iter().chain(command).collect();
    write_suites(out, &record.summary.scenario, &suites(record), &replay, properties(record))
}

/// Writes suites, each given as its name, duration in milliseconds and test cases. `replay` is
/// appended to every case that did not pass, and `properties` is XML for the first suite.
pub(crate) fn write_suites(
    out: &mut impl Write,
    name: &str,
    suites: &[(&str, u64, Vec<JunitCase<'_>>)],
    replay: &str,
    mut properties: String,
) -> io::Result<()> {
    let name = HtmlEscaped(name);
    writeln!(out, "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n{MARK}")?;
    let all = counts(suites.iter().flat_map(|(.., cases)| cases));
    writeln!(out, "<testsuites name=\"{name}\"{all}>")?;
    for (suite, time_ms, cases) in suites {
        let replay = if *suite == EXPERIMENTS { "" } else { replay };
        let suite = HtmlEscaped(suite);
        let time_s = *time_ms as f64 / 1e3;
        let counts = counts(cases);
        writeln!(out, "  <testsuite name=\"{suite}\" time=\"{time_s:.3}\"{counts}>")?;
        write!(out, "{}", std::mem::take(&mut properties))?;
        for case in cases {
            let case_name = HtmlEscaped(case.name);
            let detail = HtmlEscaped(&case.message);
            write!(out, "    <testcase classname=\"{name}.{suite}\" name=\"{case_name}\"")?;
            let Some(element) = case.element else {
                writeln!(out, "/>")?;
                continue;
            };
            let evidence: String = case.evidence.iter().map(|line| format!("\n{line}")).collect();
            let evidence = HtmlEscaped(&evidence);
            let replay = HtmlEscaped(replay);
            writeln!(
                out,
                ">\n      <{element} message=\"{detail}\">{detail}{evidence}{replay}</{element}>\n    </testcase>"
            )?;
        }
        writeln!(out, "  </testsuite>")?;
    }
    writeln!(out, "</testsuites>")
}

/// A test case.
pub(crate) struct JunitCase<'a> {
    pub(crate) name: &'a str,
    /// The child element: `failure`, `error` or `skipped`. `None` if the check passed.
    pub(crate) element: Option<&'static str>,
    pub(crate) message: String,
    pub(crate) evidence: Vec<String>,
}

impl<'a> JunitCase<'a> {
    fn new(record: &RunRecord, check: CheckRow<'a>) -> Self {
        let element = match check.passed {
            Some(true) => None,
            // The real system may pass a check that failed because of unsupported behaviour.
            Some(false) if record.summary.unsupported.is_empty() => Some("failure"),
            Some(false) | None => Some("error"),
        };
        let evidence = check.invariant.map(|one| evidence::lines(record, one, evidence::LINES_MAX));
        Self {
            name: check.what,
            element,
            message: check.invariant.map_or(check.detail, |one| printable(&one.message())),
            evidence: evidence.unwrap_or_default(),
        }
    }
}

/// Returns each suite's name, duration in milliseconds and test cases.
fn suites(record: &RunRecord) -> Vec<(&str, u64, Vec<JunitCase<'_>>)> {
    let summary = &record.summary;
    let case = |check| JunitCase::new(record, check);
    let phases = summary.phases.iter().map(|phase| {
        let length_ms = phase.to_ms.saturating_sub(phase.from_ms);
        (phase.name.as_str(), length_ms, checks::expectations(phase).map(case).collect())
    });

    let mut invariants = Vec::from_iter(checks::invariants(summary).map(case));
    invariants.extend(summary.unsupported.split_first().map(|(first, others)| JunitCase {
        name: FailedCheck::UNSUPPORTED,
        element: Some("error"),
        message: first.clone(),
        evidence: others.to_vec(),
    }));
    // Without this case, a run that checked nothing would look as if it had passed.
    if summary.unsupported.is_empty()
        && record.verdict() != Verdict::Passed
        && checks::all_checks(summary).all(|one| one.passed == Some(true))
    {
        let message = headline::detail(record).unwrap_or_default();
        invariants.push(JunitCase {
            name: "verdict",
            element: Some("error"),
            message,
            evidence: Vec::new(),
        });
    }

    let unmet = summary.unmet.iter().map(|one| JunitCase {
        name: &one.name,
        element: Some("skipped"),
        message: printable(&one.detail),
        evidence: one.location.iter().map(|at| format!("declared in {}", printable(at))).collect(),
    });
    invariants.extend(unmet);

    let experiments = record.experiments().iter().map(|one| JunitCase {
        name: &one.name,
        element: match one.verdict {
            Verdict::Passed => (one.has_no_effect() || one.is_accepted).then_some("skipped"),
            Verdict::Failed => Some("failure"),
            Verdict::Inconclusive => Some("error"),
        },
        message: crate::experiments::detail(one),
        evidence: Vec::from_iter(record.origin.replay.clone().map(|mut replay| {
            replay.selection.experiments = vec![one.name.clone()];
            format!("run it alone: {}", replay.command("run"))
        })),
    });
    let not_run = record.experiment_set.iter().flat_map(|set| &set.not_run).map(|name| JunitCase {
        name,
        element: Some("skipped"),
        message: "it did not run".to_owned(),
        evidence: Vec::new(),
    });

    let whole = [
        (EXPERIMENTS, summary.virtual_ms, experiments.chain(not_run).collect()),
        (WHOLE_RUN, summary.virtual_ms, invariants),
    ];
    phases.chain(whole).filter(|(.., cases)| !cases.is_empty()).collect()
}

/// Returns the run's date and container implementations as properties. They go in the first suite,
/// because JUnit has no top-level properties.
fn properties(record: &RunRecord) -> String {
    let build = record.origin.build.iter();
    let build = build.map(|build| ("recorded".to_owned(), containers::describe_build(build)));
    let implementations = record.origin.containers.iter();
    let implementations = implementations.map(|container| {
        (
            format!("{} implementation", container.name),
            containers::describe_with_assumptions(container),
        )
    });
    let warning = replay::warning(record.nondeterminism());
    let warning = warning.map(|text| ("nondeterminism".to_owned(), text));
    // A test case that has passed has no message.
    let exits = record.experiments().iter().filter(|it| !it.exits.is_empty());
    let exits = exits.map(|it| (it.name.clone(), crate::experiments::detail(it)));
    let suffix = headline::replaced_containers(record) + &record.scope().verdict_suffix();
    let verdict = ("verdict".to_owned(), format!("{}{suffix}", record.verdict().as_str()));
    properties_element(
        (!suffix.is_empty())
            .then_some(verdict)
            .into_iter()
            .chain(coverage_properties(Coverage::of_run(record)))
            .chain(exits)
            .chain(build)
            .chain(warning)
            .chain(implementations),
    )
}

pub(crate) fn coverage_properties(
    coverage: Coverage<'_>,
) -> impl Iterator<Item = (String, String)> {
    coverage.lines().into_iter().map(|(label, text)| (label.to_owned(), text))
}

/// Formats names and values as a suite's `properties` element, which is omitted if it is empty.
pub(crate) fn properties_element(properties: impl IntoIterator<Item = (String, String)>) -> String {
    let lines = properties.into_iter().map(|(name, value)| {
        let name = HtmlEscaped(&name);
        let value = HtmlEscaped(&value);
        format!("      <property name=\"{name}\" value=\"{value}\"/>\n")
    });
    let lines: String = lines.collect();
    if lines.is_empty() { lines } else { format!("    <properties>\n{lines}    </properties>\n") }
}

fn counts<'a>(cases: impl IntoIterator<Item = &'a JunitCase<'a>>) -> String {
    let all: Vec<Option<&str>> = cases.into_iter().map(|case| case.element).collect();
    let count = |element| all.iter().filter(|one| **one == Some(element)).count();
    let tests = all.len();
    let [failures, errors, skipped] = ["failure", "error", "skipped"].map(count);
    let skipped = if skipped > 0 { format!(" skipped=\"{skipped}\"") } else { String::new() };
    format!(" tests=\"{tests}\" failures=\"{failures}\" errors=\"{errors}\"{skipped}")
}
