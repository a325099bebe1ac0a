//! Prints the dashboard as text when stdout is not a terminal: one frame at the start of each phase
//! and one at the end. The output is deterministic.

use std::io::{self, Write};

use ratatui::buffer::Buffer;
use ratatui::layout::Rect;
use squall_report::watch::Watch;

use super::render;

/// Output width, which fits most terminals and CI logs.
const WIDTH: u16 = 120;

/// Time from the start of a phase to its printed frame, so that the phase's initial steps have
/// taken effect.
const STEPS_US: u64 = 10_000;

pub(super) fn print(out: &mut impl Write, watch: &Watch<'_>) -> io::Result<()> {
    let starts = watch.phases_us().map(|start_us| start_us + STEPS_US);
    for at_us in starts.chain([watch.end_us()]) {
        let frame = watch.at(at_us);
        let area = Rect::new(0, 0, WIDTH, render::height(&frame));
        let mut buffer = Buffer::empty(area);
        render::frame(&frame, None, area, &mut buffer);
        write_lines(out, &buffer)?;
        writeln!(out)?;
    }
    out.flush()
}

/// Writes a buffer's text without styles.
fn write_lines(out: &mut impl Write, buffer: &Buffer) -> io::Result<()> {
    let width = usize::from(buffer.area.width.max(1));
    for row in buffer.content.chunks(width) {
        let line: String = row.iter().map(|cell| cell.symbol()).collect();
        writeln!(out, "{}", line.trim_end())?;
    }
    Ok(())
}
