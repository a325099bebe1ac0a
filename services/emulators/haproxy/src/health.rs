//! The rise/fall health counter of a checked server, as in HAProxy's `set_server_check_status`
//! (src/check.c).
//!
//! The counter ranges from 0 to `rise + fall - 1`, and the server is up at `rise` or above. It
//! starts at `rise`, so the first failure marks the server down. An opposite result during a
//! transition resets the counter to the end where the transition began.

use std::time::Duration;

use squall_host::injected_bugs::InjectedBugs;

use crate::check::status::{CheckOutcome, CheckStatus};
use crate::config::server::ServerOptions;

#[derive(Clone, Debug)]
pub(crate) struct ServerHealth {
    rise: u32,
    fall: u32,
    pub(crate) value: u32,
    pub(crate) running: bool,
    pub(crate) last: CheckOutcome,
    injected_bugs: InjectedBugs,
}

impl ServerHealth {
    pub(crate) fn new(options: &ServerOptions, injected_bugs: &InjectedBugs) -> Self {
        Self {
            rise: options.rise,
            fall: options.fall,
            value: options.rise,
            running: false,
            last: CheckOutcome::new(CheckStatus::Initial, ""),
            injected_bugs: injected_bugs.clone(),
        }
    }

    /// Records a check result. Returns whether it counts as a failed check and whether it should be
    /// logged.
    pub(crate) fn record(&mut self, outcome: CheckOutcome) -> HealthUpdate {
        let before = self.value;
        if outcome.status.passed() {
            if self.value < self.top() {
                self.value += 1;
                let early = u32::from(self.injected_bugs.has("haproxy/rise-off-by-one"));
                if self.value + early >= self.rise {
                    self.value = self.top();
                }
            }
        } else if self.value > 0 {
            self.value -= 1;
            let early = u32::from(self.injected_bugs.has("haproxy/fall-off-by-one"));
            if self.value < self.rise + early {
                self.value = 0;
            }
        }
        let moved = self.value != before;
        let reported = moved || outcome.status != self.last.status;
        let failed = moved && !outcome.status.passed();
        self.last = outcome;
        HealthUpdate { failed, should_log: reported }
    }

    fn top(&self) -> u32 {
        self.rise + self.fall - 1
    }

    pub(crate) fn is_up(&self) -> bool {
        self.value >= self.rise
    }

    pub(crate) fn is_settled_up(&self) -> bool {
        self.value == self.top()
    }

    pub(crate) fn is_settled_down(&self) -> bool {
        self.value == 0
    }

    /// Sets the health counter to 0 (down) when the server enters maintenance, and to `rise` (up)
    /// when it leaves.
    pub(crate) fn set_in_maintenance(&mut self, on: bool) {
        self.value = if on { 0 } else { self.rise };
    }

    /// Returns the health counter as a fraction, such as HAProxy's `2/3`. The denominator is `fall`
    /// while the server is up and `rise` while it is down.
    pub(crate) fn progress(&self) -> (u32, u32) {
        if self.is_up() { (self.value - self.rise + 1, self.fall) } else { (self.value, self.rise) }
    }

    /// Returns the delay until the next check (`srv_getinter`).
    pub(crate) fn interval(&self, options: &ServerOptions, stopped: bool) -> Duration {
        if self.is_settled_up() {
            options.inter
        } else if stopped && self.is_settled_down() {
            options.downinter.unwrap_or(options.inter)
        } else {
            options.fastinter.unwrap_or(options.inter)
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct HealthUpdate {
    pub(crate) failed: bool,
    /// True if `option log-health-checks` logs this result.
    pub(crate) should_log: bool,
}

#[cfg(test)]
mod tests {
    use super::*;

    fn outcome(passed: bool) -> CheckOutcome {
        let status = if passed { CheckStatus::Layer4Ok } else { CheckStatus::Layer4Connection };
        CheckOutcome::new(status, "")
    }

    fn run(options: &ServerOptions, results: &str) -> String {
        let mut health = ServerHealth::new(options, &InjectedBugs::default());
        results
            .chars()
            .map(|result| {
                health.record(outcome(result == '+'));
                if health.is_up() { 'U' } else { 'D' }
            })
            .collect()
    }

    #[test]
    fn one_failed_check_marks_a_new_server_down_but_three_are_needed_once_it_is_up() {
        let options = ServerOptions::default();
        assert_eq!(run(&options, "-"), "D");
        assert_eq!(run(&options, "+---"), "UUUD");
        assert_eq!(run(&options, "+--+---"), "UUUUUUD");
        assert_eq!(run(&options, "-+-++"), "DDDDU");
    }

    #[test]
    fn checks_use_fastinter_while_server_is_going_up_or_down() {
        let options = ServerOptions {
            fastinter: Some(Duration::from_millis(500)),
            downinter: Some(Duration::from_secs(5)),
            ..ServerOptions::default()
        };
        let mut health = ServerHealth::new(&options, &InjectedBugs::default());
        let mut seen = vec![health.interval(&options, false).as_millis()];
        let mut stopped = false;
        for passed in [true, false, false, false, false, true, true] {
            health.record(outcome(passed));
            stopped = if health.is_up() { false } else { stopped || health.is_settled_down() };
            seen.push(health.interval(&options, stopped).as_millis());
        }
        assert_eq!(seen, [500, 2_000, 500, 500, 5_000, 5_000, 500, 2_000]);
    }
}
