//! WAL segments.
//!
//! All WAL on disk is also held in memory, so WAL senders read no files. A checkpoint removes old
//! segments from both.

use squall_postgres_sql::value::lsn::Lsn;

/// One WAL segment file and its content.
#[derive(Clone, Debug, Default)]
pub struct WalSegment {
    /// The segment's timeline.
    pub timeline: u32,
    pub start: Lsn,
    pub bytes: Vec<u8>,
}

impl WalSegment {
    pub fn end(&self) -> Lsn {
        self.start.plus(self.bytes.len())
    }

    /// Returns the file name: timeline and start LSN, in 24 hex digits like PostgreSQL's.
    pub fn file_name(&self) -> String {
        file_name(self.timeline, self.start)
    }

    /// Creates an empty segment from a file name. Returns `None` if it is not a segment name.
    pub fn from_file_name(name: &str) -> Option<Self> {
        if name.len() != 24 || !name.bytes().all(|b| b.is_ascii_hexdigit()) {
            return None;
        }
        Some(Self {
            timeline: u32::from_str_radix(&name[..8], 16).ok()?,
            start: Lsn(u64::from_str_radix(&name[8..], 16).ok()?),
            bytes: Vec::new(),
        })
    }
}

pub fn file_name(timeline: u32, start: Lsn) -> String {
    format!("{timeline:08X}{:016X}", start.0)
}

#[derive(Clone, Debug, Default)]
pub struct WalSegments(pub Vec<WalSegment>);

impl WalSegments {
    pub fn start(&self) -> Lsn {
        self.0.first().map_or(Lsn(0), |segment| segment.start)
    }

    pub fn end(&self) -> Lsn {
        self.0.last().map_or(Lsn(0), WalSegment::end)
    }

    pub fn at(&self, place: Lsn) -> Option<&WalSegment> {
        self.0.iter().rev().find(|segment| segment.start <= place)
    }

    /// Copies at most `most` bytes between `from` and `to`, which may span segments.
    pub fn copy(&self, from: Lsn, to: Lsn, most: usize) -> Vec<u8> {
        let mut out = Vec::new();
        for segment in &self.0 {
            let end = segment.end().min(to);
            let begin = segment.start.max(from.plus(out.len()));
            if begin >= end || out.len() >= most {
                continue;
            }
            let first = begin.since(segment.start) as usize;
            let last = end.since(segment.start) as usize;
            let last = last.min(first.saturating_add(most - out.len()));
            out.extend_from_slice(&segment.bytes[first..last]);
        }
        out
    }

    /// Truncates the WAL at `place`. Returns the names of the removed segments, and the name and
    /// new length of the shortened one.
    pub fn cut(&mut self, place: Lsn) -> (Vec<String>, Option<(String, u64)>) {
        let mut gone = Vec::new();
        while self.0.len() > 1 && self.0.last().is_some_and(|s| s.start >= place) {
            gone.extend(self.0.pop().map(|segment| segment.file_name()));
        }
        let shorter = self.0.last_mut().and_then(|segment| {
            let length = place.since(segment.start);
            (length < segment.bytes.len() as u64).then(|| {
                segment.bytes.truncate(length as usize);
                (segment.file_name(), length)
            })
        });
        (gone, shorter)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn wal_can_be_copied_and_truncated_across_segment_boundaries() {
        let make = |start, bytes: &[u8]| WalSegment {
            timeline: 1,
            start: Lsn(start),
            bytes: bytes.to_vec(),
        };
        let mut all = WalSegments(vec![make(8, b"abcdefgh"), make(16, b"ijklmnop")]);
        assert_eq!(all.copy(Lsn(12), Lsn(20), 100), b"efghijkl");
        assert_eq!(all.copy(Lsn(12), Lsn(20), 5), b"efghi");
        assert_eq!(all.copy(Lsn(24), Lsn(24), 5), b"");
        assert_eq!(all.copy(Lsn(12), Lsn(24), usize::MAX), b"efghijklmnop");
        let name = all.0[1].file_name();
        assert_eq!(name, "000000010000000000000010");
        assert_eq!(WalSegment::from_file_name(&name).map(|s| s.start), Some(Lsn(16)));
        assert_eq!(WalSegment::from_file_name("00000002.history").map(|s| s.start), None);
        assert_eq!(
            all.cut(Lsn(12)),
            (vec![name], Some(("000000010000000000000008".to_owned(), 4)))
        );
        assert_eq!(all.end(), Lsn(12));
    }
}
