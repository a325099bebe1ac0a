//! Parses timeline history files (`pg_wal/0000000N.history`; PostgreSQL manual, 26.3.5).

use super::{ManagedPostgres, PostgresError, lsn};

/// A timeline and the LSN at which it ended, as recorded in a later timeline's history file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TimelineEnd {
    pub timeline: u32,
    /// The LSN at which the timeline ended, in bytes.
    pub end: u64,
    pub reason: String,
}

impl ManagedPostgres {
    /// Reads the switch points of the ancestors of `timeline` from its history file.
    pub async fn history(&self, timeline: u32) -> Result<Option<Vec<TimelineEnd>>, PostgresError> {
        let text = self.read(&self.path(&file_name(timeline))).await?;
        Ok(text.map(|text| parse(&text)))
    }
}

/// Parses a history file, oldest entry first. Unparsable lines are skipped, as PostgreSQL skips
/// comments.
pub(super) fn parse(text: &str) -> Vec<TimelineEnd> {
    let line = |line: &str| {
        let mut words = line.splitn(3, '\t');
        Some(TimelineEnd {
            timeline: words.next()?.trim().parse().ok()?,
            end: lsn::parse(words.next()?)?,
            reason: words.next().unwrap_or_default().trim().to_owned(),
        })
    };
    text.lines().filter_map(line).collect()
}

/// Returns the path of a timeline's history file, relative to the data directory.
pub(super) fn file_name(timeline: u32) -> String {
    format!("pg_wal/{timeline:08X}.history")
}

/// Returns true if LSN `place` on `timeline` is an ancestor of the timeline with this `history`.
/// With `in_recovery`, `place` is the end of replayed WAL; otherwise it is the start of the final
/// checkpoint record.
pub(super) fn is_ancestor(
    history: &[TimelineEnd],
    timeline: u32,
    place: u64,
    in_recovery: bool,
) -> bool {
    // A timeline that is not an ancestor has diverged.
    let Some(fork) = history.iter().find(|fork| fork.timeline == timeline) else {
        return false;
    };
    // Timelines switch at record boundaries. If the switch point is after the start of the last
    // local record, it is at or after that record's end, so the promoted server had all local WAL.
    if in_recovery { place <= fork.end } else { place < fork.end }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn history_file_is_parsed() {
        let text =
            "# made by hand\n\n1\t0/3000060\tno recovery target specified\n3\t1/0\tbefore x\n";
        let forks = parse(text);
        let all: Vec<_> = forks.iter().map(|f| (f.timeline, f.end)).collect();
        assert_eq!(all, [(1, 0x300_0060), (3, 1 << 32)]);
        assert_eq!(forks[0].reason, "no recovery target specified");
        assert_eq!(file_name(26), "pg_wal/0000001A.history");
    }

    #[test]
    fn wal_past_the_timeline_switch_point_counts_as_diverged() {
        let history = parse("1\t0/300\tx\n2\t0/500\tx\n");
        assert!(is_ancestor(&history, 1, 0x300, true));
        assert!(!is_ancestor(&history, 1, 0x301, true));
        assert!(is_ancestor(&history, 1, 0x2FF, false));
        assert!(!is_ancestor(&history, 1, 0x300, false));
        assert!(is_ancestor(&history, 2, 0x480, false));
        assert!(!is_ancestor(&history, 4, 0x100, true));
    }
}
