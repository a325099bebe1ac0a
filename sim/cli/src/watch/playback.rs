//! The playback position and key handling, independent of the terminal.

use std::time::Duration;

use ratatui::crossterm::event::{KeyCode, KeyModifiers};
use squall_report::watch::Watch;

/// The speeds that `+` and `-` step through.
const SPEEDS: [f64; 9] = [0.25, 0.5, 1.0, 2.0, 5.0, 10.0, 20.0, 50.0, 100.0];

const JUMP_US: u64 = 5_000_000;

/// If playback is within this time of a phase's start, the `p` key jumps to the previous phase.
const START_US: u64 = 1_000_000;

#[derive(Clone, Debug, PartialEq)]
pub(super) struct Playback {
    /// The playback position, in microseconds since the start of the run.
    pub(super) at_us: u64,
    end_us: u64,
    phases_us: Vec<u64>,
    /// Playback speed, in virtual seconds per real second.
    pub(super) speed: f64,
    paused: bool,
    pub(super) quit: bool,
}

impl Playback {
    pub(super) fn new(watch: &Watch<'_>, speed: f64) -> Self {
        Self {
            at_us: 0,
            end_us: watch.end_us(),
            phases_us: watch.phases_us().collect(),
            speed,
            paused: false,
            quit: false,
        }
    }

    /// Returns the playback speed, or `None` if paused or at the end.
    pub(super) fn current_speed(&self) -> Option<f64> {
        (!self.paused && self.at_us < self.end_us).then_some(self.speed)
    }

    /// Advances the position by an amount of elapsed real time.
    pub(super) fn advance(&mut self, time: Duration) {
        if let Some(speed) = self.current_speed() {
            let passed = time.mul_f64(speed).as_micros();
            let passed = u64::try_from(passed).unwrap_or(u64::MAX);
            self.at_us = self.at_us.saturating_add(passed).min(self.end_us);
        }
    }

    pub(super) fn key(&mut self, code: KeyCode, modifiers: KeyModifiers) {
        match code {
            KeyCode::Char('c') if modifiers.contains(KeyModifiers::CONTROL) => self.quit = true,
            KeyCode::Char('q') | KeyCode::Esc => self.quit = true,
            KeyCode::Char(' ') => self.paused = !self.paused,
            KeyCode::Char('+' | '=') => {
                let faster = SPEEDS.iter().find(|speed| **speed > self.speed);
                self.speed = *faster.unwrap_or(&self.speed);
            }
            KeyCode::Char('-') => {
                let slower = SPEEDS.iter().rev().find(|speed| **speed < self.speed);
                self.speed = *slower.unwrap_or(&self.speed);
            }
            KeyCode::Left => self.at_us = self.at_us.saturating_sub(JUMP_US),
            KeyCode::Right => self.at_us = (self.at_us + JUMP_US).min(self.end_us),
            KeyCode::Home => self.at_us = 0,
            KeyCode::End => self.at_us = self.end_us,
            KeyCode::Char('n') => {
                let next = self.phases_us.iter().find(|start| **start > self.at_us);
                self.at_us = *next.unwrap_or(&self.end_us);
            }
            KeyCode::Char('p') => {
                let mut before = self.phases_us.iter().rev();
                let before = before.find(|start| **start + START_US <= self.at_us);
                self.at_us = *before.unwrap_or(&0);
            }
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const S: u64 = 1_000_000;

    fn playback() -> Playback {
        Playback {
            at_us: 0,
            end_us: 60 * S,
            phases_us: vec![5 * S, 20 * S],
            speed: 1.0,
            paused: false,
            quit: false,
        }
    }

    fn press(playback: &mut Playback, keys: &[KeyCode]) {
        for key in keys {
            playback.key(*key, KeyModifiers::NONE);
        }
    }

    #[test]
    fn playback_advances_at_the_selected_speed_and_stops_at_the_end() {
        let mut playback = playback();
        playback.advance(Duration::from_millis(500));
        assert_eq!(playback.at_us, S / 2);
        press(&mut playback, &[KeyCode::Char('+'), KeyCode::Char('+')]);
        playback.advance(Duration::from_secs(1));
        assert_eq!(playback.at_us, 5 * S + S / 2);
        press(&mut playback, &[KeyCode::Char(' ')]);
        assert_eq!(playback.current_speed(), None);
        playback.advance(Duration::from_secs(1));
        assert_eq!(playback.at_us, 5 * S + S / 2);
        press(&mut playback, &[KeyCode::Char(' ')]);
        playback.advance(Duration::from_secs(1000));
        assert_eq!((playback.at_us, playback.current_speed()), (60 * S, None));
    }

    #[test]
    fn plus_and_minus_keys_select_the_next_preset_speed_within_limits() {
        let mut playback = playback();
        press(&mut playback, &[KeyCode::Char('+'); 20]);
        assert_eq!(playback.speed, 100.0);
        press(&mut playback, &[KeyCode::Char('-'); 20]);
        assert_eq!(playback.speed, 0.25);
        playback.speed = 7.0;
        press(&mut playback, &[KeyCode::Char('-')]);
        assert_eq!(playback.speed, 5.0);
    }

    #[test]
    fn navigation_keys_move_playback_by_a_time_step_or_to_another_phase() {
        let mut playback = playback();
        let to = |playback: &mut Playback, key, at_s: u64| {
            press(playback, &[key]);
            assert_eq!(playback.at_us, at_s * S, "{key:?}");
        };
        let (next, previous) = (KeyCode::Char('n'), KeyCode::Char('p'));
        to(&mut playback, KeyCode::Left, 0);
        to(&mut playback, next, 5);
        to(&mut playback, next, 20);
        to(&mut playback, KeyCode::Right, 25);
        to(&mut playback, previous, 20);
        to(&mut playback, previous, 5);
        to(&mut playback, previous, 0);
        to(&mut playback, KeyCode::End, 60);
        to(&mut playback, KeyCode::Right, 60);
        to(&mut playback, KeyCode::Home, 0);
        press(&mut playback, &[next, next, next]);
        assert_eq!(playback.at_us, 60 * S);
        assert!(!playback.quit);
        playback.key(KeyCode::Char('c'), KeyModifiers::CONTROL);
        assert!(playback.quit);
    }
}
