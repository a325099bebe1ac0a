//! Selects the seeds to run: those of the test, unless environment variables override them.

use std::ops::{Range, RangeInclusive};

use squall_host::Diagnostic;

/// The seeds of a test that does not set any.
pub(crate) const DEFAULT: Range<u64> = 0..10;

/// Environment variable that selects one seed, to replay a failure.
pub(crate) const SEED: &str = "SQUALL_SEED";
/// Environment variable with the first digits of the trace hash that a replay expects.
pub(crate) const TRACE: &str = "SQUALL_TRACE";
/// Environment variable that selects a range of seeds.
pub(crate) const SEEDS: &str = "SQUALL_SEEDS";

/// A single seed or a range of seeds.
pub trait SeedSource {
    /// Returns the seeds as a range.
    fn range(self) -> Range<u64>;
}

impl SeedSource for u64 {
    fn range(self) -> Range<u64> {
        self..self.saturating_add(1)
    }
}

impl SeedSource for Range<u64> {
    fn range(self) -> Range<u64> {
        self
    }
}

impl SeedSource for RangeInclusive<u64> {
    fn range(self) -> Range<u64> {
        let (first, last) = self.into_inner();
        first..last.saturating_add(1)
    }
}

/// Returns the seeds to run. `env` looks up an environment variable.
pub(crate) fn select(
    default: Range<u64>,
    env: impl Fn(&str) -> Option<String>,
) -> Result<Range<u64>, Diagnostic> {
    if let Some(text) = env(SEED) {
        let seed: Option<u64> = text.trim().parse().ok();
        return seed.map(SeedSource::range).ok_or_else(|| {
            Diagnostic::new(format!("invalid seed in {SEED}={text}"))
                .help(format!("write {SEED}=17"))
        });
    }
    let Some(text) = env(SEEDS) else {
        return Ok(default);
    };
    let range = text.trim().split_once("..").and_then(|(first, end)| {
        let first: u64 = first.parse().ok()?;
        match end.strip_prefix('=') {
            Some(last) => Some((first..=last.parse().ok()?).range()),
            None => Some(first..end.parse().ok()?),
        }
    });
    range.filter(|range| !range.is_empty()).ok_or_else(|| {
        Diagnostic::new(format!("invalid seed range in {SEEDS}={text}"))
            .help(format!("write {SEEDS}=0..1000; {SEED}=17 runs a single seed"))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn with(key: &str, value: &str) -> Result<Range<u64>, Diagnostic> {
        select(3..5, |name| (name == key).then(|| value.to_owned()))
    }

    #[test]
    fn environment_variables_override_the_seeds_set_in_the_test() {
        assert_eq!(with("", "").unwrap(), 3..5);
        assert_eq!(with(SEED, "17").unwrap(), 17..18);
        assert_eq!(with(SEEDS, "0..1000").unwrap(), 0..1000);
        assert_eq!(with(SEEDS, " 1..=3 ").unwrap(), 1..4);
        let both = select(3..5, |key| Some(if key == SEED { "2" } else { "0..9" }.to_owned()));
        assert_eq!(both.unwrap(), 2..3);
    }

    #[test]
    fn invalid_seed_variable_is_rejected_with_help() {
        for (key, bad) in
            [(SEED, "x"), (SEED, "-1"), (SEED, ""), (SEEDS, "7"), (SEEDS, "5..5"), (SEEDS, "a..b")]
        {
            let error = with(key, bad).unwrap_err().to_string();
            assert!(error.contains(&format!(" in {key}={bad}")), "{error}");
            assert!(error.contains("help: write SQUALL_SEED"), "{error}");
        }
    }
}
