//! The runs of a sweep, their order, and their division into shards.

use std::fmt;
use std::ops::{Range, RangeInclusive};
use std::str::FromStr;

/// An invalid seed range or shard. The message includes the expected syntax.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct GridError(String);

/// Returns early with a [`GridError`].
macro_rules! bad {
    ($($text:tt)+) => {
        return Err(GridError(format!($($text)+)))
    };
}

/// A non-empty range of seeds: `0..200` (excluding 200), `0..=199`, or the single seed `7`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SeedRange {
    first: u64,
    last: u64,
}

impl SeedRange {
    /// Returns the number of seeds, at most 2^64.
    pub fn count(self) -> u128 {
        u128::from(self.last - self.first) + 1
    }

    pub fn range(self) -> RangeInclusive<u64> {
        self.first..=self.last
    }
}

impl FromStr for SeedRange {
    type Err = GridError;

    fn from_str(text: &str) -> Result<Self, GridError> {
        let (first, last) = if let Some((first, last)) = text.split_once("..=") {
            (seed(first)?, seed(last)?)
        } else if let Some((first, end)) = text.split_once("..") {
            match (seed(first)?, seed(end)?) {
                (first, end) if first == end => bad!(
                    "the range {text} is empty because it excludes its end; write {first}..={end} or {first} for one seed"
                ),
                (first, end) if first > end => bad!("{text} runs backwards; write {end}..{first}"),
                (first, end) => (first, end - 1),
            }
        } else {
            (seed(text)?, seed(text)?)
        };
        if first > last {
            bad!("{text} runs backwards; write {last}..={first}");
        }
        Ok(Self { first, last })
    }
}

impl fmt::Display for SeedRange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self.first, self.last.checked_add(1)) {
            (first, _) if first == self.last => write!(f, "{first}"),
            (first, Some(end)) => write!(f, "{first}..{end}"),
            (first, None) => write!(f, "{first}..={}", self.last),
        }
    }
}

fn seed(text: &str) -> Result<u64, GridError> {
    // `parse` alone would accept a leading plus sign.
    let is_number = !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    match text.parse() {
        Ok(seed) if is_number => Ok(seed),
        _ if is_number => bad!("{text} is too big for a seed; the last one is {}", u64::MAX),
        _ if text.is_empty() => bad!("both ends are needed: write 0..200"),
        _ => bad!("`{text}` is not a seed; write whole numbers: 0..200, 0..=199 or 7"),
    }
}

/// Maximum number of shards, which is that of a Kubernetes Indexed Job's parallel pods.
const SHARDS_MAX: u32 = 100_000;

/// Shard `index` (0-based) of a sweep that is divided into `total` shards.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct SweepShard {
    index: u32,
    total: u32,
}

impl SweepShard {
    /// Parses `I/N` or `auto/N`. For `auto`, `index` is the value of `JOB_COMPLETION_INDEX`.
    ///
    /// # Errors
    ///
    /// Returns [`GridError`] if the syntax is invalid or the index is out of range.
    pub fn parse(text: &str, index: Option<&str>) -> Result<Self, GridError> {
        let number = |text: &str| text.parse::<u32>().ok();
        let parts = text.split_once('/');
        let parts = parts.and_then(|(index, total)| Some((index, number(total)?)));
        let index = match (parts, index) {
            (Some(("auto", _)), None) => bad!(
                "`auto` takes the index from JOB_COMPLETION_INDEX, which is not set; write 0/4 or set it"
            ),
            (Some(("auto", _)), Some(index)) => match number(index) {
                None => bad!("JOB_COMPLETION_INDEX is `{index}`, which is not an index"),
                index => index,
            },
            (parts, _) => parts.and_then(|(index, _)| number(index)),
        };
        let Some((index, (_, total))) = index.zip(parts) else {
            bad!("`{text}` is not a shard; write I/N with I from 0 to N-1, such as 0/4, or auto/4")
        };
        if total > SHARDS_MAX {
            bad!("{total} shards exceed the limit of {SHARDS_MAX}");
        }
        if index >= total {
            bad!("there is no shard {index} of {total}; they are counted from 0");
        }
        Ok(Self { index, total })
    }

    pub fn total(self) -> u32 {
        self.total
    }

    /// Returns this shard's runs. The range is contiguous, so concatenating the shards' outputs
    /// gives the output of the whole sweep. Shard sizes differ by at most one.
    pub fn run_range(self, grid: &SweepGrid) -> Range<u128> {
        // Cannot overflow: there are at most 2^64 seeds, 2^32 shards and 2^32 scenarios.
        let at = |index: u32| {
            grid.count() / u128::from(self.total) * u128::from(index)
                + grid.count() % u128::from(self.total) * u128::from(index) / u128::from(self.total)
        };
        at(self.index)..at(self.index + 1)
    }
}

impl fmt::Display for SweepShard {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.index, self.total)
    }
}

/// The product of scenarios and seeds, ordered by seed first so that a sweep that stops early has
/// covered every scenario.
#[derive(Clone, Copy, Debug)]
pub struct SweepGrid {
    pub scenarios: u32,
    /// The seeds to run each scenario with.
    pub seeds: SeedRange,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SweepRun {
    /// Index of the scenario.
    pub scenario: usize,
    pub seed: u64,
}

impl SweepGrid {
    pub fn count(&self) -> u128 {
        self.seeds.count() * u128::from(self.scenarios)
    }

    /// Returns the run with this number.
    pub fn item(&self, number: u128) -> SweepRun {
        let scenarios = u128::from(self.scenarios);
        // The casts are lossless: the quotient is below the seed count and the remainder below the
        // scenario count.
        SweepRun {
            seed: self.seeds.first + (number / scenarios) as u64,
            scenario: (number % scenarios) as usize,
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn seed_ranges_are_parsed() {
        let read = |text: &str| {
            text.parse::<SeedRange>().map(SeedRange::range).map_err(|error| error.to_string())
        };
        assert_eq!(read("0..200"), Ok(0..=199));
        assert_eq!(read("3..=3"), Ok(3..=3));
        assert_eq!(read("7"), Ok(7..=7));
        assert_eq!(read("0..=18446744073709551615"), Ok(0..=u64::MAX));
        for (text, wanted) in [
            ("5..5", "write 5..=5 or 5 for one seed"),
            ("9..3", "write 3..9"),
            ("9..=3", "write 3..=9"),
            ("0..", "both ends are needed"),
            ("..5", "both ends are needed"),
            ("", "both ends are needed"),
            ("0..18446744073709551616", "is too big for a seed"),
            ("a..b", "`a` is not a seed"),
            ("-1..3", "`-1` is not a seed"),
            ("+1..3", "`+1` is not a seed"),
            ("1...3", "`.3` is not a seed"),
            ("0..2..4", "`2..4` is not a seed"),
        ] {
            let error = read(text).unwrap_err();
            assert!(error.contains(wanted), "{text}: {error}");
        }
    }

    #[test]
    fn shards_are_parsed() {
        let read =
            |text: &str, index| SweepShard::parse(text, index).map_err(|error| error.to_string());
        assert_eq!(read("1/4", None), Ok(SweepShard { index: 1, total: 4 }));
        assert_eq!(read("1/4", Some("3")), Ok(SweepShard { index: 1, total: 4 }));
        assert_eq!(read("auto/4", Some("3")), Ok(SweepShard { index: 3, total: 4 }));
        for (text, index, wanted) in [
            ("4/4", None, "counted from 0"),
            ("0/0", None, "counted from 0"),
            ("auto/2", Some("2"), "counted from 0"),
            ("auto/2", None, "JOB_COMPLETION_INDEX, which is not set"),
            ("auto/2", Some("x"), "is `x`, which is not an index"),
            ("2", None, "write I/N"),
            ("a/b", None, "write I/N"),
        ] {
            let error = read(text, index).unwrap_err();
            assert!(error.contains(wanted), "{text}: {error}");
        }
    }

    proptest! {
        #[test]
        fn seed_range_is_unchanged_after_printing_and_parsing(first: u64, last: u64) {
            let seeds = SeedRange { first: first.min(last), last: first.max(last) };
            prop_assert_eq!(seeds.to_string().parse::<SeedRange>().unwrap(), seeds);
        }

        #[test]
        fn parsed_seed_range_is_never_empty(text in "[0-9.=+-]{0,24}") {
            if let Ok(seeds) = text.parse::<SeedRange>() {
                prop_assert!(seeds.first <= seeds.last);
            }
        }

        #[test]
        fn shards_partition_sweep_runs_evenly(scenarios in 0_u32..5, count in 1_u64..50, total in 1_u32..40) {
            let grid = SweepGrid { scenarios, seeds: SeedRange { first: 7, last: 6 + count } };
            let mut next = 0;
            let mut lengths = Vec::new();
            for index in 0..total {
                let range = SweepShard { index, total }.run_range(&grid);
                prop_assert_eq!(range.start, next);
                next = range.end;
                lengths.push(range.end - range.start);
            }
            prop_assert_eq!(next, grid.count());
            prop_assert!(lengths.iter().max().unwrap() - lengths.iter().min().unwrap() <= 1);
        }
    }

    #[test]
    fn largest_sweep_size_does_not_overflow() {
        let seeds = SeedRange { first: 0, last: u64::MAX };
        let grid = SweepGrid { scenarios: u32::MAX, seeds };
        let last = SweepShard { index: u32::MAX - 1, total: u32::MAX };
        assert_eq!(last.run_range(&grid).end, grid.count());
        let item = grid.item(grid.count() - 1);
        assert_eq!((item.seed, item.scenario), (u64::MAX, u32::MAX as usize - 1));
    }
}
