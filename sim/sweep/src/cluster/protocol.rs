//! The messages between the client and a worker. Each is one line of JSON.

use std::io::{self, Write};
use std::os::fd::AsFd;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use squall_testbed::child::ChildOutcome;
use squall_testbed::fingerprint::Fingerprint;

use crate::ChildRunResult;

/// Maximum interval between the messages of a ready worker.
pub(super) const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(5);

/// Maximum length of a message.
const LINE_MAX_BYTES: usize = 64 << 20;

/// A message from the client.
#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Request {
    Start {
        number: u128,
        scenario: usize,
        seed: u64,
    },
    /// Kills the runs with this number or a higher one.
    CancelFrom(u128),
}

/// A message from a worker. A worker forwards each result `T` as raw JSON, because parsing and
/// printing it again could change its floating-point numbers.
#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Response<T = Box<ChildRunResult>> {
    /// The worker has planned the scenarios, which have these fingerprints.
    Ready(Vec<Fingerprint>),
    Heartbeat,
    Ended(EndedRun<T>),
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct EndedRun<T = Box<ChildRunResult>> {
    pub(super) number: u128,
    pub(super) wall: Duration,
    pub(super) outcome: ChildOutcome<T>,
}

/// Writes a message as one line.
pub(super) fn send(out: &mut impl Write, message: &impl Serialize) -> io::Result<()> {
    let mut line = serde_json::to_vec(message)?;
    line.push(b'\n');
    out.write_all(&line)?;
    out.flush()
}

/// Splits a stream into lines without blocking for an incomplete one.
#[derive(Default)]
pub(super) struct LineReader {
    /// The start of the next line.
    partial: Vec<u8>,
}

impl LineReader {
    /// Reads once from a readable `input`. Returns the completed lines with their terminators, or
    /// `None` at the end of the stream.
    pub(super) fn read(&mut self, input: impl AsFd) -> io::Result<Option<Vec<Vec<u8>>>> {
        let mut buffer = vec![0; 1 << 16];
        let length = rustix::io::retry_on_intr(|| rustix::io::read(&input, &mut buffer[..]))?;
        let mut lines = Vec::new();
        for part in buffer[..length].split_inclusive(|byte| *byte == b'\n') {
            self.partial.extend(part);
            if part.ends_with(b"\n") {
                lines.push(std::mem::take(&mut self.partial));
            }
        }
        if self.partial.len() > LINE_MAX_BYTES {
            return Err(io::Error::other(format!("a message exceeds {LINE_MAX_BYTES} bytes")));
        }
        Ok((length > 0).then_some(lines))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_complete_lines_are_returned() {
        let (input, mut output) = io::pipe().unwrap();
        let mut reader = LineReader::default();
        output.write_all(b"a\nb").unwrap();
        assert_eq!(reader.read(&input).unwrap().unwrap(), [b"a\n"]);
        output.write_all(b"c\nd\ntruncated").unwrap();
        assert_eq!(reader.read(&input).unwrap().unwrap(), [&b"bc\n"[..], b"d\n"]);
        drop(output);
        assert_eq!(reader.read(&input).unwrap(), None);
    }
}
