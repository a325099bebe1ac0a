//! The HTML page of a sweep: the failures, their seeds, and reports of some failed runs.

use std::io::{self, Write};

use squall_record::BuildInfo;

use super::{NamedRun, anchor, sections, with_overview};
use crate::containers;
use crate::escape::{HtmlEscaped, HtmlWithCode};

/// The results of a sweep.
#[derive(Debug)]
pub struct SweepOverview {
    pub build: BuildInfo,
    /// The seed range for display: `seeds 0..200`.
    pub seeds: String,
    /// Each scenario's label, number of runs and number of passed runs.
    pub scenarios: Vec<(String, u64, u64)>,
    pub causes: Vec<FailureCause>,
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
    pub seeds: Vec<FailedSeed>,
}

#[derive(Debug)]
pub struct FailedSeed {
    pub seed: u64,
    /// Index of the example run among the runs on the page, if it is included.
    pub run: Option<usize>,
    /// The command that replays the example run.
    pub replay: String,
}

pub fn write(out: &mut impl Write, sweep: &SweepOverview, runs: &[NamedRun]) -> io::Result<()> {
    let all: u64 = sweep.scenarios.iter().map(|(_, runs, _)| runs).sum();
    let passed: u64 = sweep.scenarios.iter().map(|(.., passed)| passed).sum();
    let name = match &sweep.scenarios[..] {
        [(name, ..)] => name.clone(),
        several => format!("{} scenarios", several.len()),
    };
    with_overview(out, &format!("{name}: {passed} of {all} runs passed"), runs, |out| {
        let (class, verdict) = match all - passed {
            0 => ("passed", format!("✓ all {all} runs passed")),
            others => ("failed", format!("✗ {others} of {all} runs did not pass")),
        };
        writeln!(
            out,
            "<header>\n<p class=\"brand\">Squall</p>\n<h1>{}</h1>\n\
             <p class=\"headline\"><span class=\"verdict {class}\">{verdict}</span></p>\n\
             <p class=\"run-info\">Run with {}, {}</p>\n</header>\n<main class=\"single\">\n<div class=\"content\">",
            HtmlEscaped(&name),
            HtmlEscaped(&sweep.seeds),
            HtmlEscaped(&containers::describe_build(&sweep.build))
        )?;
        for one in &sweep.causes {
            let of = sweep.scenarios.iter().find(|(name, ..)| *name == one.scenario);
            cause(out, one, of.map_or(0, |(_, runs, _)| *runs))?;
        }
        if sweep.scenarios.len() > 1 {
            sections::section(out, "Scenarios", &["scenario", "runs", "passed"])?;
            for (name, runs, passed) in &sweep.scenarios {
                let class = if passed == runs { "" } else { " class=\"bad\"" };
                let name = HtmlEscaped(name);
                writeln!(
                    out,
                    "<tr><th scope=\"row\">{name}</th><td>{runs}</td><td{class}>{passed}</td></tr>"
                )?;
            }
            sections::end_section(out)?;
        }
        writeln!(out, "</div>\n</main>")
    })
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
