//! Bounds the log. Its start remains, and so do the last lines of each container before each of its events.

use std::collections::BTreeMap;

use squall_record::{Line, Name};

use super::JournalContents;

pub(super) const LINES_MAX: usize = 200_000;

/// The number of lines at the start that are never dropped.
const HEAD_LINES: usize = 150_000;

/// The most later lines that remain. The rest of the capacity amortizes the cost of dropping.
const LATER_LINES_MAX: usize = (LINES_MAX - HEAD_LINES) / 2;

/// The most lines of one [`Group`] that remain.
const TAIL_LINES: usize = 200;

/// Lines of one host, of which the last ones remain.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Group {
    /// Those between two events, such as a start and an exit.
    Period(usize),
    /// Those that contain the text of a role.
    Role(usize),
}

impl JournalContents {
    pub(super) fn push_line(&mut self, line: Line) {
        if self.log.lines.len() == LINES_MAX {
            self.drop_lines();
        }
        self.log.lines.push(line);
    }

    fn drop_lines(&mut self) {
        let events = self.events.iter().map(|it| (&it.host, it.at_us));
        let activities = self.activities.iter().map(|it| (&it.container, it.at_us));
        let mut times_us = BTreeMap::<&Name, Vec<u64>>::new();
        for (host, at_us) in events.chain(activities) {
            times_us.entry(host).or_default().push(at_us);
        }
        times_us.values_mut().for_each(|it| it.sort_unstable());

        let group = |line: &Line| {
            let role = self.role_texts.iter().position(|text| line.text.contains(text));
            let times_us = times_us.get(&line.host).map_or(&[][..], Vec::as_slice);
            let period = || Group::Period(times_us.partition_point(|at_us| *at_us < line.at_us));
            (line.host.clone(), role.map_or_else(period, Group::Role))
        };
        let later = self.log.lines.split_off(HEAD_LINES);
        let mut left = BTreeMap::<_, usize>::new();
        later.iter().for_each(|line| *left.entry(group(line)).or_default() += 1);

        let tail = TAIL_LINES.min(LATER_LINES_MAX / left.len());
        for line in later {
            let following = left.entry(group(&line)).and_modify(|count| *count -= 1).or_default();
            if *following < tail { self.log.lines.push(line) } else { self.log.dropped += 1 }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use squall_record::Event;

    use super::super::Journal;
    use super::*;

    #[test]
    fn stored_log_lines_are_bounded_and_counted() {
        let journal = Journal::new();
        for _ in 0..2 * LINES_MAX {
            journal.record_line(Duration::ZERO, "h", "x");
        }
        let log = journal.take().log;
        assert!(log.lines.len() <= LINES_MAX);
        assert_eq!(log.lines.len() + log.dropped as usize, 2 * LINES_MAX);
    }

    #[test]
    fn long_log_retains_the_lines_before_an_exit_and_those_of_roles() {
        let journal = Journal::new();
        journal.retain_lines_with("became leader");
        let log = |at_s, host, text| journal.record_line(Duration::from_secs(at_s), host, text);
        let flood = |at_s| (0..LINES_MAX).for_each(|_| log(at_s, "api", "debug"));
        flood(1);
        log(1, "db", "ready");
        log(1, "api", "became leader");
        flood(2);
        log(2, "api", "out of balance");
        journal.record_event(Duration::from_secs(2), "api", Event::ContainerExited(1));
        flood(3);
        log(3, "api", "last");

        let lines = journal.take().log.lines;
        let texts = lines.iter().map(|it| it.text.as_str()).filter(|it| *it != "debug");
        assert_eq!(Vec::from_iter(texts), ["ready", "became leader", "out of balance", "last"]);
    }
}
