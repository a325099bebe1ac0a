//! Writes a sweep's result as JUnit XML: one test suite per scenario, with one test case for its
//! runs and one for each property.

use std::io::{self, Write};

use squall_record::sweep::{PropertyTally, SweepEnding, SweepVerdict, VerdictCounts, label};

use super::{SweepReport, replay, verdict_word};
use crate::coverage::Coverage;
use crate::junit::{JunitCase, properties_element, write_suites};
use crate::replay::warning;
use squall_record::untrusted::printable;

pub(super) fn write(out: &mut impl Write, report: SweepReport<'_>) -> io::Result<()> {
    let summary = report.summary;
    let suites = summary.scenarios.iter().map(|(scenario, counts)| {
        let properties = summary.properties.iter().filter(|one| one.scenario() == *scenario);
        let runs = scenario_case(report, scenario, counts);
        let has_failed = summary.has_scenario_failed(scenario);
        let cases = properties.map(|one| property_case(report, one, counts.runs, has_failed));
        (scenario.as_str(), 0, std::iter::once(runs).chain(cases).collect())
    });
    let suffix = summary.verdict_suffix();
    let verdict = ("verdict".to_owned(), format!("{}{suffix}", verdict_word(summary)));
    let verdict = (!suffix.is_empty()).then_some(verdict).into_iter();
    let coverage = crate::junit::coverage_properties(Coverage::of_sweep(summary));
    let verdict = properties_element(verdict.chain(coverage));
    write_suites(out, "sweep", &Vec::from_iter(suites), "", verdict)
}

/// Returns the case that corresponds to the exit status of a sweep of only this scenario.
fn scenario_case(
    report: SweepReport<'_>,
    scenario: &str,
    counts: &VerdictCounts,
) -> JunitCase<'static> {
    let summary = report.summary;
    let mut properties = summary.properties.iter().filter(|one| one.scenario() == scenario);
    let runs = counts.runs;
    let undecided = counts.not_passed() - counts.failed;
    let error = |message: &str| (Some("error"), message.to_owned());
    let diverged = summary.replays.diverged.iter();
    let diverged =
        diverged.filter(|run| label(&run.file, run.selection.variant.as_deref()) == scenario);
    let diverged: Vec<String> =
        diverged.map(|run| format!("not reproduced: {}", replay::describe(report, run))).collect();

    let (element, message) = if summary.has_scenario_failed(scenario) {
        (Some("failure"), format!("{} of {runs} runs failed", counts.failed))
    } else if !diverged.is_empty() {
        error("a repeated run was not reproduced")
    } else if undecided > 0 {
        error(&format!("{undecided} of {runs} runs were inconclusive or had a simulator error"))
    } else if runs == 0 {
        (Some(if summary.is_partial() { "skipped" } else { "error" }), "no runs".to_owned())
    } else if summary.ended == SweepEnding::Interrupted {
        error("the sweep was interrupted")
    } else if counts.has_only_no_effect() && summary.counts.has_only_no_effect() {
        error("no fault had an effect")
    } else if !summary.is_partial() && properties.any(PropertyTally::is_never_satisfied) {
        error("a check was never satisfied")
    } else {
        (None, String::new())
    };

    let failures = summary
        .failures
        .iter()
        .filter(|failure| failure.label() == scenario && failure.verdict != SweepVerdict::NoEffect);
    let evidence = failures.flat_map(|failure| {
        let what = printable(&format!("{}: {}", failure.name, failure.text));
        let warning = warning(&failure.nondeterminism).map(|text| format!("warning: {text}"));
        let command = format!("replay: {}", report.failure_command(failure));
        [Some(what), warning, Some(command)].into_iter().flatten()
    });
    JunitCase { name: "all runs", element, message, evidence: evidence.chain(diverged).collect() }
}

fn property_case<'a>(
    report: SweepReport<'_>,
    property: &'a PropertyTally,
    runs: u64,
    has_scenario_failed: bool,
) -> JunitCase<'a> {
    let failed = format!("failed in {} of {runs} runs", property.failed);
    let (element, message) = if property.failed > 0 && has_scenario_failed {
        (Some("failure"), failed)
    } else if property.inconclusive > 0 {
        (Some("error"), format!("inconclusive in {} of {runs} runs", property.inconclusive))
    } else if property.failed > 0 {
        (Some("skipped"), format!("{failed}, which `allow_failure` permits"))
    } else if property.is_never_satisfied() {
        (Some("skipped"), format!("never satisfied in {runs} runs"))
    } else {
        (None, String::new())
    };
    let location = property.location.iter().map(|at| format!("declared in {}", printable(at)));
    let replay = property.failing.as_ref().map(|example| report.example_command(property, example));
    let messages =
        report.summary.failures.iter().filter(|failure| {
            failure.name == property.name && failure.label() == property.scenario()
        });
    let messages = messages.map(|failure| printable(&failure.text));
    let replay = replay.map(|command| format!("replay: {command}"));
    let evidence = messages.chain(location).chain(replay).collect();
    JunitCase { name: &property.name, element, message, evidence }
}
