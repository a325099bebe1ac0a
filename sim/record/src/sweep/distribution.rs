//! The distribution of a metric over many runs.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

const BINS: usize = 10;

/// Summary statistics of a metric over the runs that report it. Percentiles use the nearest-rank
/// method.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct MetricDistribution {
    pub runs: u64,
    pub min: f64,
    pub median: f64,
    pub p95: f64,
    pub p99: f64,
    pub max: f64,
    /// Equal-width bins from the minimum to the maximum.
    pub histogram: Vec<HistogramBin>,
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct HistogramBin {
    pub from: f64,
    /// The bin's upper bound, which is exclusive except in the last bin.
    pub to: f64,
    pub runs: u64,
}

impl MetricDistribution {
    /// Computes the distribution. Returns `None` if there are no finite values.
    pub fn from_values(values: &[f64]) -> Option<Self> {
        let mut sorted: Vec<f64> = values.iter().copied().filter(|v| v.is_finite()).collect();
        sorted.sort_by(f64::total_cmp);
        let min = *sorted.first()?;
        let max = *sorted.last()?;
        let rank = |percent: usize| sorted[(sorted.len() * percent).div_ceil(100).max(1) - 1];
        Some(Self {
            runs: sorted.len() as u64,
            min,
            median: rank(50),
            p95: rank(95),
            p99: rank(99),
            max,
            histogram: histogram(&sorted, min, max),
        })
    }
}

fn histogram(sorted: &[f64], min: f64, max: f64) -> Vec<HistogramBin> {
    if min == max {
        let runs = sorted.len() as u64;
        return vec![HistogramBin { from: min, to: max, runs }];
    }
    let edge = |index: usize| match index {
        BINS => max,
        _ => min + (max - min) * index as f64 / BINS as f64,
    };
    let below = |index: usize| match index {
        BINS => sorted.len(),
        _ => sorted.partition_point(|value| *value < edge(index)),
    };
    let bins = 0..BINS;
    bins.map(|index| HistogramBin {
        from: edge(index),
        to: edge(index + 1),
        runs: (below(index + 1) - below(index)) as u64,
    })
    .collect()
}

/// Returns true if `filter` equals the metric's full name, or the part before or after its first
/// dot.
pub fn metric_matches(filter: &str, metric: &str) -> bool {
    let parts = metric.split_once('.');
    metric == filter || parts.is_some_and(|(first, second)| [first, second].contains(&filter))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn percentiles_use_nearest_rank() {
        let values: Vec<f64> = (1..=200).rev().map(f64::from).collect();
        let distribution = MetricDistribution::from_values(&values).unwrap();
        assert_eq!((distribution.runs, distribution.min, distribution.median), (200, 1.0, 100.0));
        assert_eq!((distribution.p95, distribution.p99, distribution.max), (190.0, 198.0, 200.0));
        assert_eq!(distribution.histogram.len(), BINS);
        let runs: Vec<u64> = distribution.histogram.iter().map(|bin| bin.runs).collect();
        assert_eq!(runs, [20; BINS]);
        assert_eq!((distribution.histogram[0].from, distribution.histogram[9].to), (1.0, 200.0));
    }

    #[test]
    fn percentiles_are_computed_for_samples_of_size_zero_one_and_two() {
        assert_eq!(MetricDistribution::from_values(&[]), None);
        let one = MetricDistribution::from_values(&[3.0]).unwrap();
        assert_eq!((one.min, one.p99, one.histogram.len()), (3.0, 3.0, 1));
        let two = MetricDistribution::from_values(&[1.0, 2.0]).unwrap();
        assert_eq!((two.median, two.p95), (1.0, 2.0));
        assert_eq!(two.histogram.iter().map(|bin| bin.runs).sum::<u64>(), 2);
    }

    #[test]
    fn metric_filter_matches_full_name_or_dotted_component() {
        for filter in ["postgres/one-primary.failover_ms", "failover_ms", "postgres/one-primary"] {
            assert!(metric_matches(filter, "postgres/one-primary.failover_ms"), "{filter}");
        }
        assert!(!metric_matches("failover", "postgres/one-primary.failover_ms"));
    }
}
