//! Detects commands that write to read-only mounts.

use std::path::Path;

use crate::images::file_name;

/// Commands that modify every path argument.
const CHANGE: [&str; 4] = ["chmod", "chown", "mkdir", "touch"];

/// Commands that write to their last argument.
const FILL: [&str; 3] = ["cp", "ln", "mv"];

/// Returns an error and a help message if `command` writes to or below a path in `read_only`.
pub fn check_read_only_writes(command: &[String], read_only: &[&str]) -> Option<(String, String)> {
    if command.iter().any(|part| part.contains("||")) {
        return None;
    }
    let is_in = |path: &&str| {
        let path = Path::new(path.trim_matches(['"', '\'']));
        read_only.iter().any(|directory| path.starts_with(directory))
    };
    let mut lines = command.iter().flat_map(|part| part.split(['\n', ';', '&', '|']));
    let path = lines.find_map(|line| {
        let redirected = line.split_once('>').map(|(_, to)| to);
        let words = line.split('>').next().unwrap_or_default();
        let words: Vec<&str> = words.split_whitespace().collect();
        let written = match words.first().map(|word| file_name(word)) {
            Some(word) if CHANGE.contains(&word) => words.iter().copied().find(is_in),
            Some(word) if FILL.contains(&word) => words.last().copied().filter(is_in),
            _ => None,
        };
        let redirected =
            redirected.and_then(|to| to.trim_start_matches('>').split_whitespace().next());
        written.or(redirected.filter(is_in))
    })?;
    let why = format!("cannot write to {path}: ConfigMap and Secret volumes are always read-only");
    Some((why, "copy it to an `emptyDir` first, or set its `defaultMode`".to_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn writes_to_read_only_mounts_are_reported() {
        for (line, is_refused) in [
            ("chmod +x /scripts/start.sh && /scripts/start.sh", true),
            ("envsubst < /scripts/a > /scripts/b && exec nginx", true),
            ("cp /scripts/a /work/a", false),
            ("cp /work/a /scripts/", true),
            ("chown -R 999 /scripts || true", false),
            ("mkdir -p /scripts2", false),
            ("cat /scripts/a > /tmp/a", false),
            ("sh /scripts/start.sh", false),
        ] {
            let command = ["sh", "-c", line].map(str::to_owned);
            assert_eq!(
                check_read_only_writes(&command, &["/scripts"]).is_some(),
                is_refused,
                "{line}"
            );
        }
    }
}
