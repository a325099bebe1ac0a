//! Standard output for text that can quote a project, such as its file names.

use std::io::{self, Write};

use squall_record::untrusted::sanitize;

/// A line-buffered stdout that removes control characters and escapes CI commands. A line that
/// needs neither keeps its styles. Not for JSON, in which the escapes are invalid.
#[derive(Default)]
pub(crate) struct TextStdout {
    line: Vec<u8>,
}

impl Write for TextStdout {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        for part in bytes.split_inclusive(|byte| *byte == b'\n') {
            self.line.extend_from_slice(part);
            if part.ends_with(b"\n") {
                self.flush()?;
            }
        }
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        let bytes = std::mem::take(&mut self.line);
        let line = String::from_utf8_lossy(&bytes);
        let escaped = sanitize(&without_styles(line.trim_end_matches('\n')));
        let end = if line.ends_with('\n') { "\n" } else { "" };
        let mut out = anstream::stdout().lock();
        out.write_all(escaped.map_or(line, |text| (text + end).into()).as_bytes())?;
        out.flush()
    }
}

impl Drop for TextStdout {
    fn drop(&mut self) {
        // Callers that report errors have already flushed.
        drop(self.flush());
    }
}

/// Removes the SGR sequences from `text`.
fn without_styles(text: &str) -> String {
    let mut parts = text.split("\u{1b}[");
    let mut plain = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        match part.trim_start_matches(|c: char| c.is_ascii_digit() || c == ';').strip_prefix('m') {
            Some(rest) => plain.push_str(rest),
            None => plain.extend(["\u{1b}[", part]),
        }
    }
    plain
}
