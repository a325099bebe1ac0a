//! The results of a sweep, which runs scenarios with many seeds.
//!
//! | module | contents |
//! |---|---|
//! | `outcome` | the result of one run |
//! | `summary` | the result of all runs |
//! | `tally` | aggregates the outcomes of one or more shards |
//! | `property` | the results of properties |
//! | `distribution` | the distribution of a metric over runs |
//! | `confidence` | confidence intervals for the failure rate |
//! | `finding` | the status of new and saved findings |
//! | `allowance` | failures permitted by `allow_failure` |

mod allowance;
mod confidence;
mod distribution;
mod finding;
mod outcome;
mod property;
mod summary;
mod tally;

pub use allowance::{AllowedRuns, FailureAllowance};
pub use confidence::FailureRateInterval;
pub use distribution::{HistogramBin, MetricDistribution, metric_matches};
pub use finding::{FailureCounts, FindingStatus, TrackedFinding};
pub use outcome::{FindingKind, SweepFinding, SweepOutcome, SweepVerdict, label};
pub use property::{ExampleSeed, PropertyTally, SweepProperty, SweepPropertyStatus};
pub use summary::{
    DistinctFailure, DivergedRun, SampledReplays, SweepEnding, SweepSummary, VerdictCounts,
};
pub use tally::{SweepRunKey, SweepTally};
