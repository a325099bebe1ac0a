//! Sets up the terminal, runs the event loop, and restores the terminal on every exit path,
//! including panics and signals.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use ratatui::crossterm::event::{self, Event, KeyEventKind};
use signal_hook::consts::{SIGHUP, SIGTERM};
use squall_report::watch::Watch;

use super::playback::Playback;
use super::render;

const FRAME_INTERVAL: Duration = Duration::from_millis(50);

/// Shows the dashboard until the user quits.
pub(super) fn show(watch: &Watch<'_>, mut playback: Playback) -> io::Result<()> {
    let ended = Arc::new(AtomicBool::new(false));
    for signal in [SIGHUP, SIGTERM] {
        signal_hook::flag::register(signal, ended.clone())?;
    }
    // `try_init` installs a panic hook that restores the terminal before the message is printed.
    let mut terminal = ratatui::try_init()?;
    let shown = (|| {
        let mut before = Instant::now();
        while !playback.quit && !ended.load(Ordering::Relaxed) {
            terminal.draw(|screen| {
                let frame = watch.at(playback.at_us);
                render::frame(&frame, Some(&playback), screen.area(), screen.buffer_mut());
            })?;
            let next = before + FRAME_INTERVAL;
            while event::poll(next.saturating_duration_since(Instant::now()))? {
                if let Event::Key(key) = event::read()?
                    && key.kind != KeyEventKind::Release
                {
                    playback.key(key.code, key.modifiers);
                }
            }
            playback.advance(before.elapsed());
            before = Instant::now();
        }
        Ok(())
    })();
    ratatui::restore();
    shown
}
