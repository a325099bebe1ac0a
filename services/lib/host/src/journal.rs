//! Checksummed log lines (`CRC32C-hex SPACE text NEWLINE`) for files on a
//! [`Disk`](crate::disk::Disk), and detection of torn writes.
//!
//! Lines are text, so zeros from padding or a power loss cannot be confused with content. The text
//! may have any length but must not contain control characters.

use crc::{CRC_32_ISCSI, Crc, Table};

const CRC: Crc<u32, Table<16>> = Crc::<u32, Table<16>>::new(&CRC_32_ISCSI);

/// Length of the checksum and the following space.
const HEAD_BYTES: usize = 9;

/// The result of reading a line at an offset.
#[derive(Debug, PartialEq, Eq)]
pub enum JournalLine<'a> {
    /// End of file.
    End,
    /// A line with a valid checksum.
    Good {
        /// The line without its checksum and newline.
        text: &'a [u8],
        /// Byte offset of the next line.
        next: usize,
    },
    /// An invalid line.
    Bad(BadJournalLine),
}

/// A line with a wrong or missing checksum.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BadJournalLine {
    /// Byte offset of this line.
    pub at: usize,
    /// Byte offset of the next line.
    pub next: usize,
    /// True if the line ends with a newline.
    pub ended: bool,
    /// Why the line is invalid.
    pub why: &'static str,
}

/// Appends a checksummed line to `file`. `write` appends the line's text.
pub fn push(file: &mut Vec<u8>, write: impl FnOnce(&mut Vec<u8>)) {
    let start = file.len();
    file.extend_from_slice(b"00000000 ");
    write(file);
    let sum = checksum(&file[start + HEAD_BYTES..]);
    file[start..start + HEAD_BYTES].copy_from_slice(format!("{sum:08x} ").as_bytes());
    file.push(b'\n');
}

/// Returns the CRC32C of `bytes`, for use in other file formats.
pub fn checksum(bytes: &[u8]) -> u32 {
    CRC.checksum(bytes)
}

/// Strips trailing zeros, which are padding from
/// [`append_to_log`](crate::disk::Disk::append_to_log) or the result of a power loss during a
/// write.
pub fn content(file: &[u8]) -> &[u8] {
    let last = file.iter().rposition(|byte| *byte != 0);
    &file[..last.map_or(0, |last| last + 1)]
}

/// Reads the line at byte offset `at`.
pub fn read(file: &[u8], at: usize) -> JournalLine<'_> {
    let rest = file.get(at..).unwrap_or_default();
    if rest.is_empty() {
        return JournalLine::End;
    }
    let end = rest.iter().position(|byte| *byte == b'\n');
    let (line, next) = match end {
        Some(end) => (&rest[..end], at + end + 1),
        None => (rest, file.len()),
    };
    let why = match check(line) {
        Ok(text) => return JournalLine::Good { text, next },
        Err(why) => why,
    };
    // The line is complete and only its newline is corrupt.
    if end.is_none()
        && let Some((_, whole)) = line.split_last()
        && let Ok(text) = check(whole)
    {
        return JournalLine::Good { text, next };
    }
    JournalLine::Bad(BadJournalLine { at, next, ended: end.is_some(), why })
}

fn check(line: &[u8]) -> Result<&[u8], &'static str> {
    let (Some(sum), Some(b' '), Some(text)) = (line.get(..8), line.get(8), line.get(HEAD_BYTES..))
    else {
        return Err("journal line has no checksum");
    };
    if format!("{:08x}", checksum(text)).as_bytes() == sum {
        Ok(text)
    } else {
        Err("journal line checksum mismatch")
    }
}

/// Returns true if `bad` and the rest of the file could be an unacknowledged final write that a
/// power loss interrupted. Assumes that each line is written only after the previous one is
/// durable.
///
/// `start` is the text that follows every checksum, including the space, and must not occur
/// elsewhere. If another line starts after `bad`, then `bad` was written completely and corrupted
/// later. The same is assumed if `bad` ends with a newline and has at most one control character,
/// because a torn write lacks its newline or contains blocks of zeros or garbage.
pub fn is_torn(file: &[u8], bad: BadJournalLine, start: &[u8]) -> bool {
    let tail = file[bad.at..].windows(start.len()).enumerate();
    let mut starts = tail.filter(|(_, window)| *window == start);
    if starts.any(|(offset, _)| offset != HEAD_BYTES - 1) {
        return false;
    }
    let line = file[bad.at..bad.next].strip_suffix(b"\n");
    let odd = line.unwrap_or_default().iter();
    !bad.ended || odd.filter(|byte| byte.is_ascii_control()).count() >= 2
}
