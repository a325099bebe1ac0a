//! The HTML page of a sweep: the failures, their seeds, the properties, and reports of some failed runs.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Write};

use squall_record::sweep::{
    FindingKind, FindingStatus, PropertyTally, SweepEnding, SweepOutcome, SweepSummary,
    SweepVerdict, VerdictCounts,
};
use squall_record::{BuildInfo, Signature};

use super::{NamedRun, anchor, sections, with_overview};
use crate::coverage::Coverage;
use crate::escape::{HtmlEscaped, HtmlWithCode};
use crate::replay::checked;
use crate::sweep::findings::evidence;
use crate::sweep::{SweepReport, replay, run_count, share};
use crate::{containers, request_trace};

/// Maximum number of runs included in the page. The others only get a replay command.
const RUNS_MAX: usize = 20;

/// The contents of a sweep's page.
#[derive(Debug)]
pub struct SweepPage<'a> {
    pub report: SweepReport<'a>,
    pub build: BuildInfo,
    /// The seed range for display: `seeds 0..200`.
    pub seeds: String,
    pub not_passed: &'a [SweepOutcome],
    /// The runs whose reports are included.
    pub runs: Vec<NamedRun>,
    /// The index in `runs` for each index in `not_passed` that has a report.
    pub run_indices: BTreeMap<usize, usize>,
}

/// A finding's scenario label, kind, name and signature.
type Finding<'a> = (String, FindingKind, &'a str, Option<&'a Signature>);

/// Returns the indices of the outcomes whose runs the page should include, taking one from each
/// group of findings in turn. Skips simulator errors, which would only recur.
pub fn select_runs(summary: &SweepSummary, not_passed: &[SweepOutcome]) -> Vec<usize> {
    let causes = causes(summary, not_passed);
    let mut chosen = BTreeSet::new();
    let runs_max = causes.iter().map(|(runs, _)| runs.len()).max().unwrap_or(0);
    for number in 0..runs_max {
        for index in causes.iter().filter_map(|(runs, _)| runs.get(number)) {
            if chosen.len() < RUNS_MAX && !not_passed[*index].verdict.is_simulator_error() {
                chosen.insert(*index);
            }
        }
    }
    chosen.into_iter().collect()
}

pub fn write(out: &mut impl Write, sweep: &SweepPage<'_>) -> io::Result<()> {
    let summary = sweep.report.summary;
    let runs = &sweep.runs;
    let VerdictCounts { runs: all, passed, failed, no_effect, .. } = summary.counts;
    let is_interrupted = summary.ended == SweepEnding::Interrupted;
    let interrupted = is_interrupted.then(|| "the sweep was interrupted".to_owned());
    let has_diverged = !summary.replays.diverged.is_empty();
    let diverged = has_diverged.then(|| "a repeated run was not reproduced".to_owned());
    let no_runs = (all == 0).then(|| "no run completed".to_owned());
    let inconclusive = diverged.or(summary.coverage_gap()).or(interrupted).or(no_runs);

    let name = match Vec::from_iter(summary.scenarios.keys())[..] {
        [one] => one.clone(),
        ref several => format!("{} scenarios", several.len()),
    };
    let title = format!("{name}: {passed} of {all} runs passed");
    with_overview(out, &title, runs, sections::head, |out| {
        let (class, verdict) = match (summary.verdict(), all - passed - no_effect) {
            (SweepVerdict::Passed, _) if passed == all => {
                ("passed", format!("✓ all {all} runs passed"))
            }
            (SweepVerdict::Passed, _) => ("passed", format!("✓ {passed} of {all} runs passed")),
            (SweepVerdict::Inconclusive, _) => match summary.counts.inconclusive {
                0 => ("inconclusive", "? inconclusive".to_owned()),
                count => ("inconclusive", format!("? {count} of {all} runs were inconclusive")),
            },
            (SweepVerdict::Error, _) => ("failed", "✗ simulator error".to_owned()),
            (_, others) => ("failed", format!("✗ {others} of {all} runs did not pass")),
        };

        let allowed = (failed > 0 && !summary.has_failed())
            .then(|| format!("{} failed, as `allow_failure` allows", run_count(failed)));
        let no_effect =
            (no_effect > 0).then(|| format!("faults had no effect in {}", run_count(no_effect)));
        let detail = inconclusive.clone().or(allowed).or(no_effect).unwrap_or_default()
            + &summary.verdict_suffix();
        writeln!(
            out,
            "<header>\n<p class=\"brand\">Squall</p>\n<h1>{}</h1>\n\
             <p class=\"headline\"><span class=\"verdict {class}\">{verdict}</span> <span class=\"open\">{}</span></p>\n\
             <p class=\"run-info\">Run with {}, {}</p>\n</header>\n<main class=\"single\">\n<div class=\"content\">",
            HtmlEscaped(&name),
            HtmlEscaped(&detail),
            HtmlEscaped(&sweep.seeds),
            HtmlEscaped(&containers::describe_build(&sweep.build))
        )?;

        super::sections::write_coverage(out, Coverage::of_sweep(summary))?;
        for warning in &replay::warnings(sweep.report) {
            writeln!(out, "<p class=\"open\">Warning: {}</p>", HtmlEscaped(warning))?;
        }
        write_findings(out, sweep)?;
        for (runs, findings) in causes(summary, sweep.not_passed) {
            write_cause(out, sweep, &runs, &findings)?;
        }

        if summary.scenarios.len() > 1 {
            sections::section(out, "Scenarios", &["scenario", "runs", "passed", "no effect"])?;
            for (name, VerdictCounts { runs, passed, no_effect, .. }) in &summary.scenarios {
                let class = if passed + no_effect == *runs { "" } else { " class=\"bad\"" };
                let name = HtmlEscaped(name);
                writeln!(
                    out,
                    "<tr><th scope=\"row\">{name}</th><td>{runs}</td><td{class}>{passed}</td><td>{no_effect}</td></tr>"
                )?;
            }
            sections::end_section(out)?;
        }

        for scenario in summary.scenarios.keys() {
            write_properties(out, sweep, scenario)?;
        }
        writeln!(out, "</div>\n</main>")
    })
}

/// Writes the table of new and saved findings.
fn write_findings(out: &mut impl Write, sweep: &SweepPage<'_>) -> io::Result<()> {
    let findings = &sweep.report.summary.findings;
    if findings.is_empty() {
        return Ok(());
    }

    sections::section(out, "Findings", &["finding", "status", "shrunk faults", "report"])?;
    for finding in findings {
        let runs = sweep.not_passed.iter().enumerate();
        let runs = runs.filter(|(_, run)| run.label() == finding.scenario);
        let examples = runs.filter_map(|(index, run)| {
            let matching = run.findings.iter().find(|one| {
                one.signature.as_ref().is_some_and(|it| it.matches(&finding.signature))
            })?;
            Some((matching.text.as_str(), run.seed, sweep.run_indices.get(&index)))
        });
        let example = examples.min_by_key(|(_, _, report)| report.is_none());
        let class = match finding.status {
            FindingStatus::New | FindingStatus::Ongoing => "bad",
            FindingStatus::Known | FindingStatus::Unseen => "open",
            FindingStatus::Fixed => "good",
        };

        write!(
            out,
            "<tr><th scope=\"row\">{}<small>{}</small><small>{}</small></th>\
             <td class=\"{class}\">{}<br>{}</td><td>",
            HtmlEscaped(&finding.signature.to_string()),
            HtmlEscaped(example.map_or("", |(message, ..)| message)),
            HtmlEscaped(finding.file.as_deref().unwrap_or("not saved")),
            finding.status.as_str(),
            HtmlEscaped(&evidence(finding))
        )?;
        for fault in &finding.faults {
            write!(out, "<code>{}</code><br>", HtmlEscaped(fault))?;
        }
        write!(out, "</td><td>")?;
        if let Some((_, seed, Some(report))) = example {
            write!(out, "<a href=\"#{}\">seed {seed}</a>", anchor(*report))?;
        }
        writeln!(out, "</td></tr>")?;
    }
    sections::end_section(out)
}

/// Writes the table of a scenario's properties.
fn write_properties(out: &mut impl Write, sweep: &SweepPage<'_>, scenario: &str) -> io::Result<()> {
    let summary = sweep.report.summary;
    let all: Vec<&PropertyTally> =
        summary.properties.iter().filter(|one| one.scenario() == scenario).collect();
    if all.is_empty() {
        return Ok(());
    }

    let name = HtmlEscaped(scenario);
    let runs = summary.runs_of(scenario);
    let columns = [
        "check",
        "(share of runs)",
        "passed",
        "failed",
        "inconclusive",
        "unmet",
        "passing example",
        "failing example",
    ];
    sections::section(out, &format!("Checks in {} of {name}", run_count(runs)), &columns)?;
    for one in all {
        let location = one.location.as_ref().map(|location| format!(", {location}"));
        let name = HtmlEscaped(&one.name);
        let location = location.unwrap_or_default();
        write!(
            out,
            "<tr><th scope=\"row\">{name}<small>{}{}</small>",
            one.kind,
            HtmlEscaped(&location)
        )?;
        if one.is_never_satisfied() && !summary.is_partial() {
            write!(
                out,
                "<small class=\"open\">never satisfied: the test did not reach what it claims to test</small>"
            )?;
        }

        write!(out, "</th>")?;
        write_counts(out, one, runs)?;

        for example in [&one.passing, &one.failing] {
            write!(out, "<td>")?;
            if let Some(example) = example {
                let seed = example.seed;
                let replay = &sweep.report.example_command(one, example);
                let index = sweep
                    .not_passed
                    .iter()
                    .position(|run| run.label() == scenario && run.seed == seed);
                write!(
                    out,
                    "<details><summary>seed {seed}</summary><code>{}</code>",
                    HtmlEscaped(replay)
                )?;
                if let Some(index) = index.and_then(|index| sweep.run_indices.get(&index)) {
                    write!(out, "<a href=\"#{}\">open the report</a>", anchor(*index))?;
                }
                write!(out, "</details>")?;
            }
            write!(out, "</td>")?;
        }
        writeln!(out, "</tr>")?;
    }
    sections::end_section(out)
}

/// Writes the share of runs with each result.
fn write_counts(out: &mut impl Write, one: &PropertyTally, runs: u64) -> io::Result<()> {
    let counts = [one.passed, one.failed, one.inconclusive, one.unmet];
    let counts = || counts.iter().zip(["good", "bad", "open", "note"]);
    write!(out, "<td class=\"less\"><span class=\"share\">")?;
    for (count, class) in counts().filter(|(count, _)| **count > 0) {
        let percent = 100.0 * *count as f64 / runs as f64;
        write!(out, "<i class=\"{class}\" style=\"width: {percent:.1}%\"></i>")?;
    }
    write!(out, "</span></td>")?;
    for (count, class) in counts() {
        let class = if *count > 0 { class } else { "note" };
        let share = share(*count, runs);
        write!(out, "<td class=\"{class}\" title=\"{count} runs\">{}</td>", HtmlEscaped(&share))?;
    }
    Ok(())
}

/// Writes one failure: the failed checks, an example message and the seeds. `runs` are indices in
/// `not_passed`.
fn write_cause(
    out: &mut impl Write,
    sweep: &SweepPage<'_>,
    runs: &[usize],
    findings: &[Finding<'_>],
) -> io::Result<()> {
    // Prefer an example run that has no other findings.
    let exact_match =
        runs.iter().find(|index| sweep.not_passed[**index].findings.len() == findings.len());
    let (scenario, kind, name, signature) = &findings[0];
    let mut candidates = sweep.not_passed[*exact_match.unwrap_or(&runs[0])].findings.iter();
    let example = candidates.find(|one| {
        let is_same = one.signature.as_ref().zip(*signature).is_none_or(|(a, b)| a.matches(b));
        one.kind == *kind && one.name == *name && is_same
    });

    writeln!(
        out,
        "<section class=\"cause\">\n<h2><span class=\"bad\">✗</span> {}</h2>\n\
         <p class=\"note\">{} of {} runs of {}</p>\n<p>{}</p>",
        HtmlWithCode(&Vec::from_iter(findings.iter().map(|(_, _, name, _)| *name)).join(", ")),
        runs.len(),
        sweep.report.summary.runs_of(scenario),
        HtmlEscaped(scenario),
        HtmlEscaped(example.map_or("", |one| &one.text))
    )?;

    if let Some(run) = exact_match.and_then(|index| sweep.runs.get(*sweep.run_indices.get(index)?))
        && let Some(request) = request_trace::suggested_request(&run.record)
        && let Some(trace) = run.record.request_traces.get(&request)
    {
        writeln!(
            out,
            "<p class=\"note\">{}: {}</p>",
            HtmlEscaped(&run.name),
            HtmlEscaped(&trace.why)
        )?;
    }

    writeln!(out, "<ul class=\"seeds\">")?;
    for index in runs {
        let seed = sweep.not_passed[*index].seed;
        match sweep.run_indices.get(index).map(|run| anchor(*run)) {
            Some(anchor) => {
                writeln!(out, "<li><a class=\"button\" href=\"#{anchor}\">seed {seed}</a></li>")?
            }
            None => writeln!(out, "<li>{seed}</li>")?,
        }
    }
    writeln!(out, "</ul>")?;

    if let Some(index) = runs.iter().find(|index| !sweep.run_indices.contains_key(index)) {
        let SweepOutcome { file, selection, seed, trace_hash, .. } = &sweep.not_passed[*index];
        let command = sweep.report.invocation.run_command(file, selection, *seed);
        let command = checked(command, trace_hash.as_deref());
        sections::command(out, "Replay a seed that is not on this page", &command)?;
    }
    writeln!(out, "</section>")
}

/// Groups findings that occur in exactly the same runs, because they probably share a cause.
/// Returns each group's run indices and findings, largest group first, and those that occurred
/// during faults last.
fn causes<'a>(
    summary: &'a SweepSummary,
    not_passed: &'a [SweepOutcome],
) -> Vec<(Vec<usize>, Vec<Finding<'a>>)> {
    let mut runs: BTreeMap<Finding<'_>, BTreeSet<usize>> = BTreeMap::new();
    for (index, outcome) in not_passed.iter().enumerate() {
        for finding in &outcome.findings {
            // The summary has `*` in place of the ids that only several runs reveal.
            let signature = finding.signature.as_ref().map(|signature| {
                let all = summary.failures.iter().filter_map(|it| it.signature.as_ref());
                all.filter(|it| it.matches(signature))
                    .min_by_key(|it| *it != signature)
                    .unwrap_or(signature)
            });
            let key = (outcome.label(), finding.kind, &*finding.name, signature);
            runs.entry(key).or_default().insert(index);
        }
    }
    let mut causes: BTreeMap<BTreeSet<usize>, Vec<Finding<'_>>> = BTreeMap::new();
    for (finding, runs) in runs {
        causes.entry(runs).or_default().push(finding);
    }
    let causes = causes.into_iter().map(|(runs, findings)| (runs.into_iter().collect(), findings));
    let mut causes: Vec<(Vec<usize>, Vec<Finding<'_>>)> = causes.collect();
    causes.sort_by_key(|(runs, findings)| {
        let is_during_fault = findings.iter().all(|one| one.3.is_some_and(|it| it.is_during_fault));
        (is_during_fault, std::cmp::Reverse(runs.len()))
    });
    causes
}
