//! Renders the diagram as SVG. It uses no scripts or style sheets, because repository viewers strip
//! them. Marked bars are red and also have an exclamation mark, for colour-blind readers.

use std::io::{self, Write};

use super::rows::rows;
use super::scale::TimeScale;
use super::{BarEnd, HistoryBar, HistoryDrawing, short};
use crate::escape::HtmlEscaped;

const NAMES: usize = 300;
const WIDTH: usize = 900;
const ROW: usize = 24;
const MARGIN: usize = 12;
const CHAR_WIDTH: usize = 8;
const ROWS_MAX: usize = 24;

/// Minimum distance between two axis labels.
const TICK_GAP: usize = 14 * CHAR_WIDTH;

const INK: &str = "#24292f";
const MARKED: &str = "#cf222e";
const PALE: &str = "#ddf4ff";
const PALE_MARKED: &str = "#ffebe9";

pub fn write(drawing: &HistoryDrawing, out: &mut impl Write) -> io::Result<()> {
    let scale = TimeScale::new(drawing, WIDTH);
    let place = |bar: &HistoryBar| place(&scale, bar);
    let lanes = drawing.lanes.iter();
    let lanes: Vec<_> = lanes.map(|lane| (lane, rows(&lane.bars, place, ROWS_MAX))).collect();
    let height = |(rows, left_out): &(Vec<_>, usize)| rows.len() + usize::from(*left_out > 0);
    let all: usize = lanes.iter().map(|(_, rows)| height(rows)).sum();
    let top = MARGIN + 2 * ROW;
    // Crop the part of the name column that no name uses.
    let longest = drawing.lanes.iter().map(|lane| lane.name.chars().count()).max().unwrap_or(0);
    let left = NAMES.saturating_sub((longest + 1) * CHAR_WIDTH);
    let (wide, high) = (NAMES - left + WIDTH + 2 * MARGIN, top + all * ROW + MARGIN);
    writeln!(
        out,
        "<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"{wide}\" height=\"{high}\" \
         viewBox=\"{left} 0 {wide} {high}\" font-family=\"monospace\" font-size=\"13\">"
    )?;
    writeln!(out, "<rect x=\"{left}\" width=\"{wide}\" height=\"{high}\" fill=\"white\"/>")?;
    let order = if drawing.ticks.is_empty() { "" } else { " (in event order, not to scale)" };
    text(out, left + MARGIN, MARGIN + 12, INK, &format!("{}{order}", drawing.stretch.why))?;
    for (us, label) in scale.labels(TICK_GAP) {
        let x = x(&scale, us);
        writeln!(
            out,
            "<line x1=\"{x}\" y1=\"{}\" x2=\"{x}\" y2=\"{}\" stroke=\"#d0d7de\"/>",
            top - 4,
            high - MARGIN
        )?;
        text(out, x + 2, top - 10, "#57606a", &label)?;
    }
    let mut y = top;
    for (lane, laid) in &lanes {
        text(out, left + MARGIN, y + 16, INK, &short(&lane.name, NAMES / CHAR_WIDTH))?;
        let (rows, left_out) = laid;
        for row in rows {
            for placed in row {
                write_bar(&scale, placed.bar, y, out)?;
            }
            y += ROW;
        }
        if *left_out > 0 {
            let more = format!("and {left_out} more");
            text(out, MARGIN + NAMES, y + 16, INK, &more)?;
            y += ROW;
        }
    }
    writeln!(out, "</svg>")
}

fn text(out: &mut impl Write, x: usize, y: usize, colour: &str, text: &str) -> io::Result<()> {
    let text = HtmlEscaped(text);
    writeln!(out, "<text x=\"{x}\" y=\"{y}\" fill=\"{colour}\">{text}</text>")
}

fn x(scale: &TimeScale, us: u64) -> usize {
    MARGIN + NAMES + scale.at(us)
}

/// Returns a bar's x position and width, and whether its label fits inside.
fn extent(scale: &TimeScale, bar: &HistoryBar) -> (usize, usize, bool) {
    let from = x(scale, bar.from_us);
    let wide = (x(scale, bar.to_us) - from).max(3);
    (from, wide, wide >= label_width(bar))
}

/// Returns the horizontal range of a bar and its label. A label that does not fit goes after the
/// bar, or before it at the right edge.
fn place(scale: &TimeScale, bar: &HistoryBar) -> (usize, usize) {
    let (from, wide, has_room) = extent(scale, bar);
    let label = if has_room { 0 } else { label_width(bar) };
    if from + wide + label > MARGIN + NAMES + WIDTH {
        (from.saturating_sub(label), from + wide)
    } else {
        (from, from + wide + label)
    }
}

fn write_bar(
    scale: &TimeScale,
    bar: &HistoryBar,
    y: usize,
    out: &mut impl Write,
) -> io::Result<()> {
    let (from, wide, has_room) = extent(scale, bar);
    let (ink, fill) = if bar.is_marked { (MARKED, PALE_MARKED) } else { (INK, PALE) };
    let dashes = match bar.end {
        BarEnd::Indeterminate => " stroke-dasharray=\"4 3\"",
        BarEnd::Known | BarEnd::Instant => "",
    };
    writeln!(
        out,
        "<rect x=\"{from}\" y=\"{}\" width=\"{wide}\" height=\"{}\" rx=\"3\" fill=\"{fill}\" \
         stroke=\"{ink}\"{dashes}/>",
        y + 3,
        ROW - 6
    )?;
    let (first, _) = place(scale, bar);
    let x = match (has_room, first < from) {
        (true, _) => from + (wide - label_width(bar)) / 2 + CHAR_WIDTH / 2,
        (false, true) => first + CHAR_WIDTH / 2,
        (false, false) => from + wide + CHAR_WIDTH / 2,
    };
    text(out, x, y + 16, ink, &bar.label())
}

/// Returns the width of a bar's label, including padding.
fn label_width(bar: &HistoryBar) -> usize {
    (bar.label().chars().count() + 1) * CHAR_WIDTH
}
