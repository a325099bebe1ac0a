//! The percentiles in `expect.latency`.

use squall_yaml::{InvalidValue, scalar};

/// A latency percentile, such as `p95`, `p99.9` or `max`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LatencyPercentile {
    rank_ppm: u32,
}

const MILLION: u32 = 1_000_000;

impl LatencyPercentile {
    pub const P50: Self = Self { rank_ppm: 500_000 };
    pub const P99: Self = Self { rank_ppm: 990_000 };
    pub const MAX: Self = Self { rank_ppm: MILLION };

    /// Returns the nearest-rank percentile of sorted values, or `None` if there are none.
    pub fn select<T: Copy>(self, sorted: &[T]) -> Option<T> {
        let rank = (sorted.len() as u64 * u64::from(self.rank_ppm)).div_ceil(MILLION.into());
        sorted.get((rank as usize).checked_sub(1)?).copied()
    }

    /// Also accepts k6's `p(95)` and `med`.
    fn parse(text: &str) -> Option<Self> {
        let number = match text {
            "max" => return Some(Self::MAX),
            "med" | "median" => return Some(Self::P50),
            _ => text.strip_prefix(['p', 'P'])?,
        };
        let inner = number.strip_prefix('(').and_then(|rest| rest.strip_suffix(')'));
        let rank_ppm = (inner.unwrap_or(number).parse::<f64>().ok()? * 1e4).round();
        (1.0..=f64::from(MILLION)).contains(&rank_ppm).then_some(Self { rank_ppm: rank_ppm as u32 })
    }
}

scalar!(
    LatencyPercentile,
    "a percentile",
    ["p95", "p99.9", "max"],
    |text| Self::parse(text).ok_or_else(|| {
        let help = "write for example `p50`, `p95`, `p99.9` or `max`";
        InvalidValue::new(format!("`{text}` is not a percentile"), help)
    }),
    |percentile| match percentile.rank_ppm {
        MILLION => "max".to_owned(),
        rank_ppm => format!("p{}", f64::from(rank_ppm) / 1e4),
    }
);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_percentile_selects_its_nearest_rank() {
        let values = Vec::from_iter(1..=1000);
        for (text, name, value) in [
            ("p95", "p95", 950),
            ("p(99.9)", "p99.9", 999),
            ("p0.01", "p0.01", 1),
            ("median", "p50", 500),
            ("p100", "max", 1000),
        ] {
            let percentile = LatencyPercentile::parse(text).unwrap();
            assert_eq!(percentile.to_string(), name);
            assert_eq!(percentile.select(&values), Some(value), "{text}");
        }
        assert_eq!(LatencyPercentile::P99.select::<u64>(&[]), None);
        for text in ["p0", "p999", "p-5", "pNaN", "avg", "95"] {
            assert_eq!(LatencyPercentile::parse(text), None, "{text}");
        }
    }
}
