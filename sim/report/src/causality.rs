//! A causality analysis as text: the conclusion, a plot of the failure rate, and the events in the
//! window.

use squall_record::causality::{BranchCounts, Causality, Conclusion, RunEvent, RunEventKind};

use crate::time::{clock, span};
use squall_record::untrusted::one_line;

/// Consecutive times share a row of the plot until it has this number of runs.
const ROW_RUNS: u64 = 12;
const BAR_WIDTH: u64 = 20;

const EVENTS_MAX: usize = 12;
const TEXT_CHARS_MAX: usize = 100;

/// Returns the lines of the report, which are not wrapped.
pub fn text(result: &Causality) -> String {
    let header = "  reseeded at            runs with the same failure";
    let mut lines = vec![conclusion(result), String::new(), header.to_owned()];
    lines.extend(plot(result));
    if result.runs_without_result > 0 {
        lines.push(format!("  not counted: {} without a result", result.runs_without_result));
    }
    if matches!(result.conclusion, Conclusion::Window { .. }) {
        lines.push(String::new());
        lines.extend(events(&result.events));
    }
    lines.join("\n") + "\n"
}

fn conclusion(result: &Causality) -> String {
    let failure = one_line(&result.signature.to_string(), TEXT_CHARS_MAX);
    match result.conclusion {
        Conclusion::Window { before, after } => {
            let what = if after.failed == after.runs { "inevitable" } else { "more likely" };
            format!(
                "The failure `{failure}` became {what} between {} and {} ({}).\nIt recurred \
                 in {} of {} new runs reseeded at the start of this window, and in {} of {} at its end.",
                time(before.at_ms),
                time(after.at_ms),
                span(u64::from(after.at_ms - before.at_ms) * 1_000),
                before.failed,
                before.runs,
                after.failed,
                after.runs
            )
        }
        Conclusion::AlwaysFails => {
            let interval = result.points.first().and_then(|point| point.interval());
            format!(
                "The failure `{failure}` does not appear to depend on randomness: it recurred in every run \
                 that was reseeded at the start ({}, with 95% confidence). `squall shrink` finds the steps \
                 that it needs.",
                interval.map(|it| it.to_string()).unwrap_or_default()
            )
        }
        Conclusion::NoWindow => format!(
            "No window was found for the failure `{failure}` in {} runs. Its probability may rise \
             gradually, or be high from the start.",
            result.runs
        ),
    }
}

/// Returns a bar for each group of consecutive times. The start of the run and the ends of the window
/// have their own.
fn plot(result: &Causality) -> Vec<String> {
    let ends_ms = match result.conclusion {
        Conclusion::Window { before, after } => vec![before.at_ms, after.at_ms],
        Conclusion::AlwaysFails | Conclusion::NoWindow => Vec::new(),
    };
    let is_separate = |at_ms: u32| at_ms == 0 || ends_ms.contains(&at_ms);
    // The sum of each group, with the time of its first point, and the time of its last.
    let mut rows: Vec<(BranchCounts, u32)> = Vec::new();
    for point in &result.points {
        match rows.last_mut() {
            Some((row, last_ms))
                if row.runs < ROW_RUNS && !is_separate(row.at_ms) && !is_separate(point.at_ms) =>
            {
                row.runs += point.runs;
                row.failed += point.failed;
                *last_ms = point.at_ms;
            }
            _ => rows.push((*point, point.at_ms)),
        }
    }
    let rows = rows.into_iter().map(|(BranchCounts { at_ms, runs, failed }, last_ms)| {
        let until = if last_ms == at_ms { String::new() } else { format!("to {}", time(last_ms)) };
        let filled = (failed * BAR_WIDTH + runs / 2) / runs;
        let bar = "█".repeat(filled as usize) + &"·".repeat((BAR_WIDTH - filled) as usize);
        let mark = if ends_ms.contains(&at_ms) { "  ← window" } else { "" };
        format!("  {} {until:12} {bar}  {failed} of {runs}{mark}", time(at_ms))
    });
    rows.collect()
}

/// Lists the most relevant events in time order.
fn events(all: &[RunEvent]) -> Vec<String> {
    if all.is_empty() {
        let text = "The window has no fault, lost packet, preemption or log line. It may contain a packet \
                    delay, a thread switch or a read of random bytes.";
        return vec![text.to_owned()];
    }
    let mut shown = Vec::from_iter(all);
    shown.sort_by_key(|event| event.kind);
    shown.truncate(EVENTS_MAX);
    shown.sort_by_key(|event| event.at_us);
    let mut lines = vec!["In the window:".to_owned()];
    lines.extend(shown.iter().map(|event| {
        let separator = if event.kind == RunEventKind::Log { " |" } else { ":" };
        let text = one_line(&format!("{}{separator} {}", event.host, event.text), TEXT_CHARS_MAX);
        format!("  {}  {text}", clock(event.at_us))
    }));
    if all.len() > shown.len() {
        lines.push(format!("  and {} more; `--format json` lists all", all.len() - shown.len()));
    }
    lines
}

fn time(at_ms: u32) -> String {
    clock(u64::from(at_ms) * 1_000)
}
