//! HAProxy's log format, which the emulator and the real program share.

/// A change of server state that HAProxy logged.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ServerStateChange {
    /// `Server pg/slave2 is UP, reason: …`
    Up,
    /// `Server pg/slave2 is DOWN, reason: …`
    Down,
    /// `backend pg has no server available!`
    NoneAvailable,
}

/// Parses a line that reports a change of server state. HAProxy logs each change twice; the stderr
/// copy starts with a bracket and is ignored.
pub fn server_state_change(line: &str) -> Option<ServerStateChange> {
    if line.starts_with('[') {
        return None;
    }
    let is_server = |state: &str| line.contains("Server ") && line.contains(state);
    if is_server(" is UP") {
        Some(ServerStateChange::Up)
    } else if is_server(" is DOWN") {
        Some(ServerStateChange::Down)
    } else {
        line.contains(" has no server available!").then_some(ServerStateChange::NoneAvailable)
    }
}

/// Parses a connection's duration from the text after the server name, as in ` 1/0/4 1021 --`. It
/// is the last of the timers `Tw/Tc/Tt` (configuration.txt 8.2.2).
pub fn connection_duration_ms(after_server: &str) -> Option<u64> {
    let timers = after_server.split_ascii_whitespace().next()?;
    if timers.matches('/').count() < 2 || !after_server.starts_with(' ') {
        return None;
    }
    timers.rsplit('/').next()?.trim_start_matches('+').parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn server_up_and_down_log_lines_are_parsed_but_their_stderr_duplicates_are_not() {
        for (line, change) in [
            ("Server pg/a is UP, reason: Layer4 check passed", Some(ServerStateChange::Up)),
            ("Backup Server pg/a is DOWN, reason: Layer4 timeout", Some(ServerStateChange::Down)),
            ("backend pg has no server available!", Some(ServerStateChange::NoneAvailable)),
            ("[WARNING]  (8) : Server pg/a is DOWN, reason: Layer4 timeout", None),
            ("the link is UP", None),
        ] {
            assert_eq!(server_state_change(line), change, "{line}");
        }
    }
}
