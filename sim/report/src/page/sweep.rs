//! The HTML page of a sweep: the failures, their seeds, the properties, and reports of some failed runs.

use std::io::{self, Write};

use squall_record::{BuildInfo, PropertyKind, ReplacedContainers};

use super::{NamedRun, anchor, sections, with_overview};
use crate::containers;
use crate::escape::{HtmlEscaped, HtmlWithCode};

/// The results of a sweep.
#[derive(Debug)]
pub struct SweepOverview {
    pub build: BuildInfo,
    /// The seed range for display: `seeds 0..200`.
    pub seeds: String,
    pub scenarios: Vec<ScenarioRow>,
    pub causes: Vec<FailureCause>,
    /// The reason why the sweep is inconclusive even if all checks of its runs passed.
    pub inconclusive: Option<String>,
    /// Warnings about runs that are not deterministic.
    pub warnings: Vec<String>,
    pub replaced: ReplacedContainers,
    /// Whether any run failed or had a simulator error.
    pub has_failures: bool,
}

/// The runs of one scenario.
#[derive(Debug)]
pub struct ScenarioRow {
    pub name: String,
    pub runs: u64,
    pub passed: u64,
    /// Runs that passed, but whose faults had no effect. `passed` excludes them.
    pub no_effect: u64,
    /// The scenario's properties, worst first.
    pub properties: Vec<PropertyRow>,
}

/// The results of one property over all runs of its scenario.
#[derive(Debug)]
pub struct PropertyRow {
    pub name: String,
    pub kind: PropertyKind,
    pub location: Option<String>,
    /// The number of runs in which it passed, failed, was inconclusive and was unmet.
    pub counts: [u64; 4],
    /// Whether it makes the sweep inconclusive.
    pub is_never_satisfied: bool,
    pub passing: Option<SeedLink>,
    pub failing: Option<SeedLink>,
}

/// A group of runs that fail the same checks.
#[derive(Debug)]
pub struct FailureCause {
    pub scenario: String,
    /// Names of the invariants and expectations that fail in exactly these runs.
    pub what: Vec<String>,
    /// The failure message from one example run in this group.
    pub message: String,
    /// An explanation of the outcome of one affected request in the example run.
    pub why: Option<String>,
    pub seeds: Vec<SeedLink>,
}

#[derive(Debug)]
pub struct SeedLink {
    pub seed: u64,
    /// Index of the example run among the runs on the page, if it is included.
    pub run: Option<usize>,
    /// The command that replays the example run.
    pub replay: String,
}

pub fn write(out: &mut impl Write, sweep: &SweepOverview, runs: &[NamedRun]) -> io::Result<()> {
    let sum = |count: fn(&ScenarioRow) -> u64| sweep.scenarios.iter().map(count).sum::<u64>();
    let (all, passed, no_effect) = (sum(|it| it.runs), sum(|it| it.passed), sum(|it| it.no_effect));
    let name = match &sweep.scenarios[..] {
        [one] => one.name.clone(),
        several => format!("{} scenarios", several.len()),
    };
    with_overview(out, &format!("{name}: {passed} of {all} runs passed"), runs, |out| {
        let (class, verdict) = match (all - passed - no_effect, &sweep.inconclusive) {
            (0, Some(_)) => ("inconclusive", "? inconclusive".to_owned()),
            (0, None) if no_effect > 0 => ("passed", format!("✓ {passed} of {all} runs passed")),
            (0, None) => ("passed", format!("✓ all {all} runs passed")),
            (others, _) if !sweep.has_failures => {
                ("inconclusive", format!("? {others} of {all} runs were inconclusive"))
            }
            (others, _) => ("failed", format!("✗ {others} of {all} runs did not pass")),
        };
        let no_effect =
            (no_effect > 0).then(|| format!("faults had no effect in {}", run_count(no_effect)));
        let detail = sweep.inconclusive.clone().or(no_effect).unwrap_or_default()
            + &sweep.replaced.verdict_suffix();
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
        for warning in &sweep.warnings {
            writeln!(out, "<p class=\"open\">Warning: {}</p>", HtmlEscaped(warning))?;
        }
        for one in &sweep.causes {
            let of = sweep.scenarios.iter().find(|scenario| scenario.name == one.scenario);
            cause(out, one, of.map_or(0, |scenario| scenario.runs))?;
        }
        if sweep.scenarios.len() > 1 {
            sections::section(out, "Scenarios", &["scenario", "runs", "passed", "no effect"])?;
            for ScenarioRow { name, runs, passed, no_effect, .. } in &sweep.scenarios {
                let class = if passed + no_effect == *runs { "" } else { " class=\"bad\"" };
                let name = HtmlEscaped(name);
                writeln!(
                    out,
                    "<tr><th scope=\"row\">{name}</th><td>{runs}</td><td{class}>{passed}</td><td>{no_effect}</td></tr>"
                )?;
            }
            sections::end_section(out)?;
        }
        for scenario in sweep.scenarios.iter().filter(|one| !one.properties.is_empty()) {
            write_properties(out, scenario)?;
        }
        writeln!(out, "</div>\n</main>")
    })
}

/// Formats a number of runs: `1 run`, `2 runs`.
pub fn run_count(runs: u64) -> String {
    format!("{runs} run{}", if runs == 1 { "" } else { "s" })
}

/// Formats a share of the runs as `37%`, without rounding to 0% or 100%. Zero is `-`.
pub fn share(count: u64, runs: u64) -> String {
    match (100.0 * count as f64 / runs as f64).round() {
        _ if count == 0 => "-".to_owned(),
        0.0 => "<1%".to_owned(),
        100.0 if count < runs => ">99%".to_owned(),
        percent => format!("{percent}%"),
    }
}

/// Writes the table of a scenario's properties.
fn write_properties(out: &mut impl Write, scenario: &ScenarioRow) -> io::Result<()> {
    let (name, runs) = (HtmlEscaped(&scenario.name), scenario.runs);
    let columns = [
        "property",
        "(share of runs)",
        "passed",
        "failed",
        "inconclusive",
        "unmet",
        "passing example",
        "failing example",
    ];
    sections::section(out, &format!("Properties in {} of {name}", run_count(runs)), &columns)?;
    for one in &scenario.properties {
        let location = one.location.as_ref().map(|location| format!(", {location}"));
        let (name, location) = (HtmlEscaped(&one.name), location.unwrap_or_default());
        write!(
            out,
            "<tr><th scope=\"row\">{name}<small>{}{}</small>",
            one.kind,
            HtmlEscaped(&location)
        )?;
        if one.is_never_satisfied {
            write!(
                out,
                "<small class=\"open\">never satisfied: the test did not reach what it claims to test</small>"
            )?;
        }
        let counts = || one.counts.iter().zip(["good", "bad", "open", "note"]);
        write!(out, "</th><td class=\"less\"><span class=\"share\">")?;
        for (count, class) in counts().filter(|(count, _)| **count > 0) {
            let percent = 100.0 * *count as f64 / runs as f64;
            write!(out, "<i class=\"{class}\" style=\"width: {percent:.1}%\"></i>")?;
        }
        write!(out, "</span></td>")?;
        for (count, class) in counts() {
            let (class, share) = (if *count > 0 { class } else { "note" }, share(*count, runs));
            write!(
                out,
                "<td class=\"{class}\" title=\"{count} runs\">{}</td>",
                HtmlEscaped(&share)
            )?;
        }
        for example in [&one.passing, &one.failing] {
            write!(out, "<td>")?;
            if let Some(SeedLink { seed, run, replay }) = example {
                write!(
                    out,
                    "<details><summary>seed {seed}</summary><code>{}</code>",
                    HtmlEscaped(replay)
                )?;
                if let Some(index) = run {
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

/// Writes one failure: the failed checks, an example message and the seeds.
fn cause(out: &mut impl Write, cause: &FailureCause, all: u64) -> io::Result<()> {
    writeln!(
        out,
        "<section class=\"cause\">\n<h2><span class=\"bad\">✗</span> {}</h2>\n\
         <p class=\"note\">{} of {all} runs of {}</p>\n<p>{}</p>",
        HtmlWithCode(&cause.what.join(", ")),
        cause.seeds.len(),
        HtmlEscaped(&cause.scenario),
        HtmlEscaped(&cause.message)
    )?;
    if let Some(why) = &cause.why {
        writeln!(out, "<p class=\"note\">{}</p>", HtmlEscaped(why))?;
    }
    writeln!(out, "<ul class=\"seeds\">")?;
    for one in &cause.seeds {
        let seed = one.seed;
        match one.run {
            Some(place) => {
                let anchor = anchor(place);
                writeln!(out, "<li><a class=\"button\" href=\"#{anchor}\">seed {seed}</a></li>")?
            }
            None => writeln!(out, "<li>{seed}</li>")?,
        }
    }
    writeln!(out, "</ul>")?;
    if let Some(one) = cause.seeds.iter().find(|one| one.run.is_none()) {
        sections::command(out, "Replay a seed that is not on this page", &one.replay)?;
    }
    writeln!(out, "</section>")
}
