//! The log sequence number (LSN): a byte offset in the WAL (`pg_lsn`, PostgreSQL manual, 8.20).

use std::fmt;
use std::str::FromStr;

use borsh::{BorshDeserialize, BorshSerialize};

/// Alignment of WAL records in bytes.
pub const ALIGNMENT: usize = 8;

/// A log sequence number, in bytes.
#[derive(
    Clone,
    Copy,
    Debug,
    Default,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Hash,
    BorshDeserialize,
    BorshSerialize,
)]
pub struct Lsn(pub u64);

impl Lsn {
    /// The first LSN of a new cluster. It is at 16 MiB because PostgreSQL does not use WAL segment
    /// 0.
    pub const FIRST: Self = Self(0x100_0000);

    /// Returns this LSN advanced by `bytes`.
    #[must_use]
    pub fn plus(self, bytes: usize) -> Self {
        Self(self.0 + bytes as u64)
    }

    /// Returns the bytes from `earlier` to this LSN, or 0 if `earlier` is greater.
    pub fn since(self, earlier: Self) -> u64 {
        self.0.saturating_sub(earlier.0)
    }
}

impl fmt::Display for Lsn {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:X}/{:X}", self.0 >> 32, self.0 & 0xffff_ffff)
    }
}

/// The error for a string that is not a valid LSN.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("invalid input syntax for type pg_lsn: \"{0}\"")]
pub struct ParseLsnError(pub String);

impl FromStr for Lsn {
    type Err = ParseLsnError;

    fn from_str(text: &str) -> Result<Self, ParseLsnError> {
        let half = |part: &str| {
            let fits = (1..=8).contains(&part.len()) && part.bytes().all(|b| b.is_ascii_hexdigit());
            u64::from_str_radix(part, 16).ok().filter(|_| fits)
        };
        text.split_once('/')
            .and_then(|(high, low)| Some(Self(half(high)? << 32 | half(low)?)))
            .ok_or_else(|| ParseLsnError(text.to_owned()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    proptest::proptest! {
        #[test]
        fn lsn_is_unchanged_after_printing_and_parsing(place in proptest::num::u64::ANY) {
            proptest::prop_assert_eq!(Lsn(place).to_string().parse::<Lsn>().unwrap(), Lsn(place));
        }
    }

    #[test]
    fn lsn_format_matches_postgresql() {
        assert_eq!(Lsn(0x1_0300_00F8).to_string(), "1/30000F8");
        for wrong in ["", "1", "1/", "/1", "0/123456789", "0/-1", "0/+1", "x/1"] {
            assert!(wrong.parse::<Lsn>().is_err(), "{wrong}");
        }
    }
}
