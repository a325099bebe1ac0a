//! Renders the diagram as monospaced text.
//!
//! A bar that is shorter than its label is extended to the right. There are no colours: marked bars
//! use `═` and an exclamation mark.

use std::io::{self, Write};

use super::instances::InstanceStep;
use super::rows::rows;
use super::scale::TimeScale;
use super::{BarEnd, DrawingLane, HistoryBar, HistoryDrawing, short};

const WIDTH: usize = 84;

/// Maximum length of a lane name, in characters.
const NAME_MAX: usize = 20;

const ROWS_MAX: usize = 16;

/// Maximum number of instance reads and writes listed.
const STEPS_MAX: usize = 40;

/// The legend printed below each diagram.
const LEGEND: &str =
    "├─7─┤ returned 7   ├503┤ failed   ├─?─> indeterminate   • an instant   ╞═7!═╡ marked";

pub fn write(drawing: &HistoryDrawing, out: &mut impl Write) -> io::Result<()> {
    let scale = TimeScale::new(&drawing.stretch, WIDTH);
    writeln!(out, "{}", drawing.stretch.why)?;
    writeln!(out)?;
    let names = drawing.lanes.iter().map(|lane| short(&lane.name, NAME_MAX));
    let names: Vec<String> = names.collect();
    let indent = names.iter().map(|name| name.chars().count()).max();
    let indent = indent.unwrap_or(0) + 2;
    line(out, indent, "", &axis(&scale))?;
    for (lane, name) in drawing.lanes.iter().zip(names) {
        write_lane(lane, &name, indent, &scale, out)?;
    }
    writeln!(out)?;
    writeln!(out, "{LEGEND}   a column is {}", column(&scale))?;
    write_steps(&drawing.steps, &scale, out)
}

fn write_lane(
    lane: &DrawingLane,
    name: &str,
    indent: usize,
    scale: &TimeScale,
    out: &mut impl Write,
) -> io::Result<()> {
    let (rows, left_out) = rows(&lane.bars, |bar| place(scale, bar), ROWS_MAX);
    for (number, row) in rows.iter().enumerate() {
        let mut columns = vec![' '; WIDTH];
        for placed in row {
            let letters = bar_chars(scale, placed.bar, placed.to - placed.from);
            for (column, letter) in columns[placed.from..].iter_mut().zip(letters) {
                *column = letter;
            }
        }
        let name = if number == 0 { name } else { "" };
        line(out, indent, name, &columns.into_iter().collect::<String>())?;
    }
    match left_out {
        0 => Ok(()),
        _ => line(out, indent, "", &format!("and {left_out} more")),
    }
}

fn write_steps(steps: &[InstanceStep], scale: &TimeScale, out: &mut impl Write) -> io::Result<()> {
    if steps.is_empty() {
        return Ok(());
    }
    writeln!(out)?;
    for step in steps.iter().take(STEPS_MAX) {
        let at = scale.seconds(step.at_us);
        let (host, value) = (&step.host, step.value);
        let what = match &step.over {
            _ if !step.is_write => format!("reads {value}"),
            None => format!("writes {value}"),
            Some((over, whose)) => {
                let whose = if whose == host { "its own" } else { whose };
                let lost = if step.loses_increment() { "  ! an increment is lost" } else { "" };
                format!("writes {value} over {over} of {whose}{lost}")
            }
        };
        writeln!(out, "{at} s  {host} {what}")?;
    }
    match steps.len().saturating_sub(STEPS_MAX) {
        0 => Ok(()),
        more => writeln!(out, "and {more} more"),
    }
}

fn line(out: &mut impl Write, indent: usize, name: &str, text: &str) -> io::Result<()> {
    let line = format!("{name:indent$}{text}");
    writeln!(out, "{}", line.trim_end())
}

/// Returns the time axis, with a label at the start of each quarter.
fn axis(scale: &TimeScale) -> String {
    let quarters = scale.quarters();
    quarters
        .map(|(_, label)| format!("{:width$}", format!("│{label}"), width = WIDTH / 4))
        .collect()
}

fn column(scale: &TimeScale) -> String {
    match scale.place_us() {
        us @ 0..1000 => format!("{us} µs"),
        us => format!("{}.{} ms", us / 1000, us / 100 % 10),
    }
}

/// Returns the half-open column range of a bar.
fn place(scale: &TimeScale, bar: &HistoryBar) -> (usize, usize) {
    let least = label(bar).chars().count() + if bar.end == BarEnd::Instant { 1 } else { 2 };
    let from = scale.at(bar.from_us);
    let wide = (scale.at(bar.to_us) + 1 - from).max(least).min(WIDTH);
    let from = from.min(WIDTH - wide);
    (from, from + wide)
}

fn bar_chars(scale: &TimeScale, bar: &HistoryBar, wide: usize) -> Vec<char> {
    let label = label(bar);
    if bar.end == BarEnd::Instant {
        return ['•'].into_iter().chain(label.chars()).collect();
    }
    let (left, line, right) =
        if bar.is_marked { ('╞', '═', '╡') } else { ('├', '─', '┤') };
    let left = if scale.is_before(bar.from_us) { '┄' } else { left };
    let right = match (scale.is_after(bar.to_us), bar.end) {
        (true, _) => '┄',
        (_, BarEnd::Indeterminate) => '>',
        _ => right,
    };
    let within = wide.saturating_sub(2);
    let empty = within.saturating_sub(label.chars().count());
    let mut letters = vec![left];
    letters.extend(std::iter::repeat_n(line, empty / 2));
    letters.extend(label.chars().take(within));
    letters.extend(std::iter::repeat_n(line, empty - empty / 2));
    letters.push(right);
    letters
}

fn label(bar: &HistoryBar) -> String {
    bar.label().chars().take(WIDTH - 2).collect()
}
