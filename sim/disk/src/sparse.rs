//! Reads and copies real files without reading their holes. A guest can create a sparse file of
//! any length, so the cost must depend only on the allocated size.
//!
//! These functions change the file offsets of their arguments.

use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::unix::fs::{FileExt, MetadataExt};

use rustix::fs::{SeekFrom, seek, sendfile};
use rustix::io::retry_on_intr;

const CHUNK_BYTES: u64 = 1 << 16;

/// Copies a file into an empty one, and preserves its holes. Returns the number of bytes copied.
///
/// # Errors
/// Fails if `from` cannot be read or `to` cannot be written.
pub fn copy(from: &File, to: &File) -> io::Result<u64> {
    let metadata = from.metadata()?;
    let len = metadata.len();
    // Preallocated space must stay allocated, although the kernel may report it as a hole.
    if metadata.blocks() * 512 >= len {
        return copy_range(from, to, 0..len);
    }
    copy_data(from, to, len)
}

/// Returns true if two files have the same contents.
///
/// # Errors
/// Fails if a file cannot be read.
pub fn is_equal(a: &File, b: &File) -> io::Result<bool> {
    let len = a.metadata()?.len();
    if len != b.metadata()?.len() {
        return Ok(false);
    }
    for chunk in data_chunks(a, len).into_iter().chain(data_chunks(b, len)) {
        if read(a, &chunk)? != read(b, &chunk)? {
            return Ok(false);
        }
    }
    Ok(true)
}

/// Returns the offset of the last byte that is not zero.
///
/// # Errors
/// Fails if the file cannot be read.
pub fn last_nonzero(file: &File) -> io::Result<Option<u64>> {
    let zeros = vec![0; CHUNK_BYTES as usize];
    for chunk in data_chunks(file, file.metadata()?.len()).into_iter().rev() {
        let bytes = read(file, &chunk)?;
        // Comparing slices is much faster than searching them.
        if bytes[..] != zeros[..bytes.len()] {
            let index = bytes.iter().rposition(|byte| *byte != 0);
            return Ok(index.map(|index| chunk.start + index as u64));
        }
    }
    Ok(None)
}

/// Like [`copy`], but does not allocate preallocated space that the kernel reports as a hole.
pub(crate) fn copy_data(from: &File, to: &File, len: u64) -> io::Result<u64> {
    let mut copied_bytes = 0;
    for range in data_ranges(from, 0..len) {
        seek(to, SeekFrom::Start(range.start))?;
        copied_bytes += copy_range(from, to, range)?;
    }
    to.set_len(len)?;
    Ok(copied_bytes)
}

/// Returns the parts of `range` that are not holes, in order.
pub(crate) fn data_ranges(file: &File, range: Range<u64>) -> Vec<Range<u64>> {
    let find = |to| seek(file, to).map_or(range.end, |it| it.min(range.end));
    let mut ranges = Vec::new();
    let mut start = find(SeekFrom::Data(range.start));
    while start < range.end {
        let end = find(SeekFrom::Hole(start));
        ranges.push(start..end);
        start = find(SeekFrom::Data(end));
    }
    ranges
}

/// Splits the data of a file into ranges of at most [`CHUNK_BYTES`].
fn data_chunks(file: &File, len: u64) -> Vec<Range<u64>> {
    let split = |Range { start, end }: Range<u64>| {
        (start..end).step_by(CHUNK_BYTES as usize).map(move |at| at..end.min(at + CHUNK_BYTES))
    };
    data_ranges(file, 0..len).into_iter().flat_map(split).collect()
}

fn read(file: &File, range: &Range<u64>) -> io::Result<Vec<u8>> {
    let mut bytes = vec![0; (range.end - range.start) as usize];
    file.read_exact_at(&mut bytes, range.start)?;
    Ok(bytes)
}

/// Copies a range to the current offset of `to`. Returns the number of bytes copied.
fn copy_range(from: &File, to: &File, range: Range<u64>) -> io::Result<u64> {
    let mut offset = range.start;
    while offset < range.end {
        let count = (range.end - offset) as usize;
        if retry_on_intr(|| sendfile(to, from, Some(&mut offset), count))? == 0 {
            break; // the file was truncated
        }
    }
    Ok(offset - range.start)
}

#[cfg(test)]
mod tests {
    use super::*;

    const TERABYTE: u64 = 1 << 40;

    #[test]
    fn sparse_terabyte_is_searched_copied_and_compared() {
        let [from, to] = [(); 2].map(|()| tempfile::tempfile().unwrap());
        from.set_len(TERABYTE).unwrap();
        assert_eq!(last_nonzero(&from).unwrap(), None);
        from.write_all_at(b"first", 0).unwrap();
        from.write_all_at(b"last", TERABYTE / 2).unwrap();
        assert_eq!(last_nonzero(&from).unwrap(), Some(TERABYTE / 2 + 3));

        assert!(copy(&from, &to).unwrap() < 1 << 30);
        assert!(is_equal(&from, &to).unwrap());
        to.write_all_at(b"x", TERABYTE / 4).unwrap();
        assert!(!is_equal(&from, &to).unwrap());
    }
}
