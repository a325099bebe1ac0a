//! The set of keys selected by a request's `key` and `range_end`, as defined in etcd's API
//! reference.
//!
//! Out of scope: prefixes, which clients send as ranges.

use std::ops::Bound;

/// A single key (`range_end` is empty), all keys from `key` on (`range_end` is one zero byte), or
/// `[key, range_end)`.
#[derive(Clone, Copy, Debug)]
pub(super) struct KeySpan<'a> {
    pub(super) key: &'a [u8],
    range_end: &'a [u8],
}

impl<'a> KeySpan<'a> {
    pub(super) fn new(key: &'a [u8], range_end: &'a [u8]) -> Self {
        Self { key, range_end }
    }

    pub(super) fn is_one_key(self) -> bool {
        self.range_end.is_empty()
    }

    pub(super) fn contains(self, key: &[u8]) -> bool {
        match self.range_end {
            b"" => key == self.key,
            b"\0" => key >= self.key,
            end => key >= self.key && key < end,
        }
    }

    /// Returns the bounds for a `BTreeMap` range. An inverted range yields empty bounds.
    pub(super) fn bounds(self) -> (Bound<&'a [u8]>, Bound<&'a [u8]>) {
        let end = match self.range_end {
            b"" => Bound::Included(self.key),
            b"\0" => Bound::Unbounded,
            end => Bound::Excluded(end.max(self.key)),
        };
        (Bound::Included(self.key), end)
    }
}
