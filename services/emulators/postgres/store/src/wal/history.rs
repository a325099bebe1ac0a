//! Timeline history files (`pg_wal/0000000N.history`; PostgreSQL manual, 26.3.5).

use std::collections::BTreeMap;

use squall_host::disk::Disk;
use squall_postgres_sql::value::lsn::Lsn;

use crate::wal::control::read_file;
use crate::wal::log::LogError;

/// A timeline's ancestors, oldest first, each with the LSN at which it ended.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TimelineHistory(pub Vec<(u32, Lsn)>);

impl TimelineHistory {
    /// Parses a history file. Skips unrecognized lines, as PostgreSQL skips comments.
    pub fn parse(text: &str) -> Self {
        let line = |line: &str| {
            let mut words = line.split_whitespace();
            let timeline = words.next()?.parse().ok()?;
            Some((timeline, words.next()?.parse().ok()?))
        };
        Self(text.lines().filter_map(line).collect())
    }

    pub fn text(&self) -> String {
        let line = |(timeline, end): &(u32, Lsn)| {
            format!("{timeline}\t{end}\tno recovery target specified\n")
        };
        self.0.iter().map(line).collect()
    }

    /// Returns the LSN at which an ancestor timeline ended.
    pub fn end_of(&self, timeline: u32) -> Option<Lsn> {
        let found = self.0.iter().find(|(known, _)| *known == timeline);
        found.map(|(_, end)| *end)
    }

    /// Returns the timeline that follows `timeline`. `current` is the timeline that this history
    /// belongs to.
    pub fn after(&self, timeline: u32, current: u32) -> u32 {
        let place = self.0.iter().position(|(known, _)| *known == timeline);
        let next = place.and_then(|place| self.0.get(place + 1));
        next.map_or(current, |(next, _)| *next)
    }
}

pub fn file_name(timeline: u32) -> String {
    format!("{timeline:08X}.history")
}

/// Reads all history files in a directory, by timeline.
pub async fn read_all(
    disk: &Disk,
    directory: &str,
) -> Result<BTreeMap<u32, TimelineHistory>, LogError> {
    let names = disk.list(directory).await;
    let names = names.map_err(|source| LogError::new("read", directory, source))?;
    let mut all = BTreeMap::new();
    for name in names {
        let Some(digits) = name.strip_suffix(".history") else {
            continue;
        };
        let Ok(timeline) = u32::from_str_radix(digits, 16) else {
            continue;
        };
        if let Some(bytes) = read_file(disk, &format!("{directory}/{name}")).await? {
            all.insert(timeline, TimelineHistory::parse(&String::from_utf8_lossy(&bytes)));
        }
    }
    Ok(all)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timeline_history_is_unchanged_after_printing_and_parsing() {
        let history = TimelineHistory(vec![(1, Lsn(0x300_0000)), (3, Lsn(0x400_0000))]);
        assert_eq!(TimelineHistory::parse(&history.text()), history);
        assert_eq!(history.end_of(1), Some(Lsn(0x300_0000)));
        assert_eq!((history.after(1, 5), history.after(3, 5)), (3, 5));
    }
}
