//! The contents of one file: what processes read (the page cache) and what is durable.
//!
//! Out of scope: paths, timing.

use std::ops::Range;

use squall_fault::SeededRandom;

/// Page size in bytes. An interrupted write stops at a page boundary.
pub(super) const PAGE: usize = 4_096;

/// Probability that a power loss leaves a file's size larger than its durable data.
const SIZE_FIRST: f64 = 0.25;

#[derive(Clone, Debug, Default)]
pub(super) struct DiskFile {
    pub(super) data: Vec<u8>,
    /// Length in bytes of the prefix of `data` that is not dirty.
    clean: usize,
    /// Bytes beyond `clean` that are still on disk, because the `truncate` that removed them is not
    /// yet durable.
    cut: Vec<u8>,
    /// Ranges of clean bytes that a failed sync did not write, in ascending order.
    lost: Vec<Range<usize>>,
}

impl DiskFile {
    pub(super) fn append(&mut self, data: &[u8]) {
        self.data.extend_from_slice(data);
    }

    /// Truncates the file to `length` bytes.
    pub(super) fn truncate(&mut self, length: usize) {
        if length < self.clean {
            let mut cut = self.durable_bytes(length..self.clean);
            cut.append(&mut self.cut);
            self.cut = cut;
            self.clean = length;
            self.lost.retain_mut(|lost| {
                lost.end = lost.end.min(length);
                lost.start < lost.end
            });
        }
        self.data.truncate(length);
    }

    /// Makes the file durable, except for ranges lost in an earlier failed sync.
    pub(super) fn sync(&mut self) {
        self.clean = self.data.len();
        self.cut.clear();
    }

    /// Simulates a failed sync. A random prefix of the dirty pages is written. The kernel marks all
    /// of them clean, so the rest are never written, but reads still return them.
    pub(super) fn fail_sync(&mut self, random: &mut SeededRandom) {
        let pages = (self.data.len() - self.clean).div_ceil(PAGE) as u64;
        let first = (self.clean / PAGE + random.below(pages + 1) as usize) * PAGE;
        let lost = first.clamp(self.clean, self.data.len())..self.data.len();
        self.sync();
        if lost.start < lost.end {
            self.lost.push(lost);
        }
    }

    /// Simulates power loss: a random prefix of the unsynced data survives, possibly ending in the
    /// middle of a record.
    pub(super) fn lose_power(&mut self, random: &mut SeededRandom) {
        if !self.cut.is_empty() && random.chance(0.5) {
            let mut data = self.durable_bytes(0..self.clean);
            data.append(&mut self.cut);
            self.data = data;
        } else {
            let unsynced = self.data.len() - self.clean;
            let reached = self.clean + random_prefix_len(random, unsynced);
            // The size may become durable before the data does (ext4 without `data=ordered`, XFS).
            let size = if random.chance(SIZE_FIRST) {
                reached + random_prefix_len(random, self.data.len() - reached)
            } else {
                reached
            };
            let mut data = self.durable_bytes(0..self.clean);
            data.extend_from_slice(&self.data[self.clean..reached]);
            // A tail lost in a failed sync was never included in the durable file size.
            if size == self.clean
                && let Some(last) = self.lost.last()
                && last.end == self.clean
            {
                data.truncate(last.start);
            } else {
                data.resize(size, 0);
            }
            self.data = data;
        }
        self.clean = self.data.len();
        self.cut.clear();
        self.lost.clear();
    }

    /// Returns the on-disk contents of a range of clean bytes. Ranges lost in a failed sync read as
    /// zeros.
    fn durable_bytes(&self, range: Range<usize>) -> Vec<u8> {
        let mut data = self.data[range.clone()].to_vec();
        for lost in &self.lost {
            let (start, end) = (lost.start.max(range.start), lost.end.min(range.end));
            if start < end {
                data[start - range.start..end - range.start].fill(0);
            }
        }
        data
    }
}

/// Returns a random prefix length up to `length`, biased towards the edge cases 0 and `length`.
pub(super) fn random_prefix_len(random: &mut SeededRandom, length: usize) -> usize {
    match random.below(4) {
        0 => 0,
        1 => length,
        _ => random.below(length as u64 + 1) as usize,
    }
}
