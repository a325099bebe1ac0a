//! The dashboard panels for traffic, response rates, active faults, events and logs.

use ratatui::buffer::Buffer;
use ratatui::layout::{Constraint, Layout, Rect};
use ratatui::style::{Color, Style, Stylize};
use ratatui::text::{Line, Span};
use ratatui::widgets::{Paragraph, Sparkline, Widget};
use squall_record::Cause;
use squall_report::watch::{ResponseCounts, ServedRate, WatchFrame};

use super::{clock, panel};

/// Renders a bar per server for the last second, with counts for the last 1 s and 10 s.
pub(super) fn served(name: &str, served: &[ServedRate<'_>], area: Rect, buffer: &mut Buffer) {
    let block = panel(name).title_top(Line::from(" last 1 s / 10 s ").right_aligned());
    let inner = block.inner(area);
    block.render(area, buffer);
    let most = served.iter().map(|one| one.second).max();
    let most = most.unwrap_or(0).max(1);
    let longest = served.iter().map(|one| one.name.as_str().chars().count());
    let names = u16::try_from(longest.max().unwrap_or(0)).unwrap_or(u16::MAX);
    let columns = Layout::horizontal([
        Constraint::Length(names.min(inner.width / 2)),
        Constraint::Min(0),
        Constraint::Length(13),
    ])
    .spacing(1);
    for (one, row) in served.iter().zip(inner.rows()) {
        let [name, bar, counts] = row.layout(&columns);
        let style = match one.second {
            0 => Style::new().dim(),
            _ => Style::new().fg(Color::Green),
        };
        Line::from(one.name.as_str()).style(style).render(name, buffer);
        let length = u64::from(bar.width) * one.second / most;
        let length = usize::try_from(length).unwrap_or(0);
        let length = length.max(usize::from(one.second > 0));
        Line::from("\u{2588}".repeat(length)).style(style).render(bar, buffer);
        let text = format!("{:>5} /{:>6}", one.second, one.ten_seconds);
        Line::from(text).render(counts, buffer);
    }
    if served.is_empty() {
        Line::from("none").dim().render(inner, buffer);
    }
}

/// Renders sparklines of successes and failures per second.
pub(super) fn rates(frame: &WatchFrame<'_>, area: Rect, buffer: &mut Buffer) {
    // The last second is incomplete, so show the one before.
    let last = frame.responses.iter().nth_back(1);
    let last = last.copied().unwrap_or_default();
    let (waiting, longest_us) = frame.waiting;
    let mut right = format!(" {waiting} in flight");
    if waiting > 0 {
        let longest = longest_us as f64 / 1e6;
        right += &format!(", the oldest for {longest:.1} s");
    }
    right.push(' ');
    let block =
        panel("responses per second, last minute").title_top(Line::from(right).right_aligned());
    let inner = block.inner(area);
    block.render(area, buffer);
    let [ok, failed] = inner.layout(&Layout::vertical([Constraint::Min(2), Constraint::Length(1)]));
    let mut row =
        |area: Rect, what: &str, last: u64, of: fn(&ResponseCounts) -> u64, color: Color| {
            let [label, graph] =
                area.layout(&Layout::horizontal([Constraint::Length(15), Constraint::Min(0)]));
            let text = format!("{what:<6} {last:>6} ");
            Line::from(text).style(color).render(label, buffer);
            // Use two columns per second on wide screens.
            let columns = usize::from(graph.width) / frame.responses.len().max(1);
            let columns = columns.clamp(1, 2);
            let data = frame.responses.iter().map(of);
            let data = data.flat_map(|count| std::iter::repeat_n(count, columns));
            let data: Vec<u64> = data.collect();
            let skipped = data.len().saturating_sub(usize::from(graph.width));
            Sparkline::default().data(&data[skipped..]).style(color).render(graph, buffer);
        };
    row(ok, "ok", last.ok, |one| one.ok, Color::Green);
    row(failed, "failed", last.failed, |one| one.failed, Color::Red);
}

pub(super) fn faults(frame: &WatchFrame<'_>, area: Rect, buffer: &mut Buffer) {
    let block = panel("active faults");
    let room = usize::from(block.inner(area).height);
    let hidden = frame.faults.len().saturating_sub(room);
    let block = match hidden {
        0 => block,
        hidden => block.title_bottom(format!(" and {hidden} more ")),
    };
    let mut lines: Vec<Line<'_>> = frame
        .faults
        .iter()
        .map(|fault| {
            let since = frame.at_us.saturating_sub(fault.from_us) as f64 / 1e6;
            Line::from(vec![
                Span::from(format!("{}: {}", fault.host_list(), fault.event.event)).red(),
                Span::from(format!("  for {since:.1} s")).dim(),
            ])
        })
        .collect();
    if lines.is_empty() {
        lines.push(Line::from("none").dim());
    }
    Paragraph::new(lines).block(block).render(area, buffer);
}

pub(super) fn events(frame: &WatchFrame<'_>, area: Rect, buffer: &mut Buffer) {
    latest("events", frame.events, area, buffer, |one| {
        let style = match one.event.cause() {
            Cause::Fault => Style::new().red(),
            Cause::Repair => Style::new().green(),
            Cause::Note => Style::new(),
        };
        let text = format!("{}: {}", one.host, one.event);
        [Span::from(format!("{} ", clock(one.at_us))).dim(), Span::styled(text, style)]
    });
}

pub(super) fn log(frame: &WatchFrame<'_>, area: Rect, buffer: &mut Buffer) {
    latest("log", frame.lines, area, buffer, |line| {
        let host = format!("{} ", line.host);
        [Span::from(host).cyan(), Span::from(line.text.as_str())]
    });
}

/// Renders as many of the latest lines as fit.
fn latest<'a, T>(
    name: &str,
    all: &'a [T],
    area: Rect,
    buffer: &mut Buffer,
    line: impl Fn(&'a T) -> [Span<'a>; 2],
) {
    let block = panel(name);
    let room = usize::from(block.inner(area).height);
    let latest = all[all.len().saturating_sub(room)..].iter();
    let lines: Vec<Line<'_>> = latest.map(|one| line(one).to_vec().into()).collect();
    Paragraph::new(lines).block(block).render(area, buffer);
}
