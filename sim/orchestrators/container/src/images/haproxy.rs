//! HAProxy's log format, which the emulator and the real program share.

/// Returns whether a line reports a change of server state. HAProxy logs each change twice; the
/// stderr copy starts with a bracket and is ignored.
pub fn is_server_state_change(line: &str) -> bool {
    let is_server = |state: &str| line.contains("Server ") && line.contains(state);
    let is_change =
        is_server(" is UP") || is_server(" is DOWN") || line.contains(" has no server available!");
    is_change && !line.starts_with('[')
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
        for (line, is_change) in [
            ("Server pg/a is UP, reason: Layer4 check passed", true),
            ("Backup Server pg/a is DOWN, reason: Layer4 timeout", true),
            ("backend pg has no server available!", true),
            ("[WARNING]  (8) : Server pg/a is DOWN, reason: Layer4 timeout", false),
            ("the link is UP", false),
        ] {
            assert_eq!(is_server_state_change(line), is_change, "{line}");
        }
    }
}
