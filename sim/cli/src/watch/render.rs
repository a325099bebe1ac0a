//! Renders a dashboard frame to a buffer. No information is conveyed by colour alone.

mod panels;
mod pods;
#[cfg(test)]
mod tests;

use ratatui::buffer::Buffer;
use ratatui::layout::{Constraint, Layout, Rect};
use ratatui::style::Stylize;
use ratatui::text::{Line, Span};
use ratatui::widgets::{Block, Gauge, Widget};
use squall_report::watch::WatchFrame;

use super::playback::Playback;

/// Height of the event and log panels in plain-text output.
const LATEST_ROWS: u16 = 8;
/// Maximum rows of an upper panel, so that the panels below stay visible.
const ROWS_MAX: usize = 12;
const BORDERS: u16 = 2;
const RATES_ROWS: u16 = 3;

/// Renders a frame. `playback` is `None` for non-interactive output.
pub(super) fn frame(
    frame: &WatchFrame<'_>,
    playback: Option<&Playback>,
    area: Rect,
    buffer: &mut Buffer,
) {
    let keys = u16::from(playback.is_some());
    let [title, phase, cluster, served, rates, faults, latest, bottom] =
        area.layout(&Layout::vertical([
            Constraint::Length(1),
            Constraint::Length(1),
            Constraint::Length(pods_rows(frame)),
            Constraint::Length(served_rows(frame)),
            Constraint::Length(RATES_ROWS + BORDERS),
            Constraint::Length(faults_rows(frame)),
            Constraint::Min(0),
            Constraint::Length(keys),
        ]));
    head(frame, playback, title, buffer);
    progress(frame, phase, buffer);
    if frame.endpoints.is_empty() {
        pods::table(frame, cluster, buffer)
    } else {
        let [left, right] = cluster
            .layout(&Layout::horizontal([Constraint::Percentage(68), Constraint::Percentage(32)]));
        pods::table(frame, left, buffer);
        pods::endpoints(frame, right, buffer);
    }
    let halves = Layout::horizontal([Constraint::Percentage(50), Constraint::Percentage(50)]);
    let [left, right] = served.layout(&halves);
    panels::served("requests by member", &frame.backends, left, buffer);
    panels::served("requests by database", &frame.databases, right, buffer);
    panels::rates(frame, rates, buffer);
    panels::faults(frame, faults, buffer);
    let [left, right] = latest.layout(&halves);
    panels::events(frame, left, buffer);
    panels::log(frame, right, buffer);
    Line::from(" space pause   +/- speed   \u{2190}/\u{2192} 5 s   n/p phase   Home/End   q quit")
        .dim()
        .render(bottom, buffer);
}

/// Returns the height needed to show all panels of a frame.
pub(super) fn height(frame: &WatchFrame<'_>) -> u16 {
    let panels = pods_rows(frame) + served_rows(frame) + faults_rows(frame);
    2 + panels + RATES_ROWS + BORDERS + LATEST_ROWS + BORDERS
}

fn pods_rows(frame: &WatchFrame<'_>) -> u16 {
    let pods = frame.pods.len().max(1) + 1;
    rows(pods.max(frame.endpoints.len()))
}

fn served_rows(frame: &WatchFrame<'_>) -> u16 {
    rows(frame.backends.len().max(frame.databases.len()).max(1))
}

fn faults_rows(frame: &WatchFrame<'_>) -> u16 {
    rows(frame.faults.len().clamp(1, 4))
}

fn rows(count: usize) -> u16 {
    u16::try_from(count.min(ROWS_MAX)).unwrap_or(0) + BORDERS
}

fn head(frame: &WatchFrame<'_>, playback: Option<&Playback>, area: Rect, buffer: &mut Buffer) {
    let of_day = frame.clock_s % 86_400;
    let (at, end) = (clock(frame.at_us), clock(frame.end_us));
    let mut spans = vec![Span::from(format!(" {at} of {end}   ")).bold()];
    if let Some(playback) = playback {
        spans.push(match playback.current_speed() {
            Some(speed) => Span::from(format!("speed {speed}x   ")).green(),
            None if frame.at_us >= frame.end_us => Span::from("at the end   ").yellow(),
            None => Span::from(format!("paused {}x   ", playback.speed)).yellow(),
        });
    }
    if frame.at_us >= frame.end_us {
        let verdict = frame.summary.verdict.as_str();
        spans.push(Span::from(format!("verdict: {verdict}   ")).bold());
    }
    spans.push(Span::from(frame.summary.scenario.as_str()).bold());
    spans.push(Span::from(format!(
        ", seed {}   wall clock {:02}:{:02}:{:02}",
        frame.summary.seed,
        of_day / 3600,
        of_day / 60 % 60,
        of_day % 60
    )));
    Line::from(spans).render(area, buffer);
}

fn progress(frame: &WatchFrame<'_>, area: Rect, buffer: &mut Buffer) {
    let (label, from_us, to_us) = match &frame.phase {
        None => {
            let first = frame.summary.phases.first();
            let up_us = first.map_or(frame.end_us, |phase| phase.from_ms * 1000);
            ("starting the system".to_owned(), 0, up_us)
        }
        Some(at) => {
            let label = format!("phase {} of {}: {}", at.number, at.total, at.phase.name);
            (label, at.phase.from_ms * 1000, at.phase.to_ms * 1000)
        }
    };
    let whole_us = to_us.saturating_sub(from_us).max(1);
    let done_us = frame.at_us.saturating_sub(from_us).min(whole_us);
    let name = format!(" {label} ");
    let width = u16::try_from(name.chars().count()).unwrap_or(u16::MAX);
    let [left, right] =
        area.layout(&Layout::horizontal([Constraint::Length(width), Constraint::Min(0)]));
    Line::from(name).bold().cyan().render(left, buffer);
    let [done_s, whole_s] = [done_us, whole_us].map(|us| us as f64 / 1e6);
    Gauge::default()
        .ratio(done_us as f64 / whole_us as f64)
        .label(format!("{done_s:.1} of {whole_s:.1} s"))
        .cyan()
        .render(right, buffer);
}

fn panel(name: &str) -> Block<'_> {
    Block::bordered().title(format!(" {name} "))
}

/// Formats a time since the start of the run as `01:20.250`.
fn clock(us: u64) -> String {
    let ms = us / 1000;
    format!("{:02}:{:02}.{:03}", ms / 60_000, ms / 1000 % 60, ms % 1000)
}
