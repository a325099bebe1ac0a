//! The reports of a sweep. Its HTML page is in [`crate::page::sweep`].
//!
//! | module | contents |
//! |---|---|
//! | `text` | the table of verdicts, the distinct failures and the distributions |
//! | `calls` | the table of calls and their faults |
//! | `properties` | the table of properties |
//! | `findings` | the status of new and saved findings |
//! | `replay` | the runs that were not reproduced |
//! | `junit` | JUnit XML |

mod calls;
pub(crate) mod findings;
mod junit;
mod properties;
pub(crate) mod replay;
mod text;

use std::io::{self, Write};
use std::time::Duration;

use serde_json::json;
use squall_record::sweep::{
    DistinctFailure, ExampleSeed, PropertyTally, SweepSummary, SweepVerdict,
};
use squall_record::{Invocation, Replay};

use crate::coverage::Coverage;
use crate::replay::checked;
pub use calls::write_calls;
pub use text::write_outcome;

/// A sweep's summary, and the command line from which its replay commands are derived.
#[derive(Clone, Copy, Debug)]
pub struct SweepReport<'a> {
    pub summary: &'a SweepSummary,
    pub invocation: &'a Invocation,
}

impl SweepReport<'_> {
    /// Writes the first part of the text summary: the verdict counts and the failures.
    pub fn write_results(self, out: &mut impl Write) -> io::Result<()> {
        text::write(out, self)
    }

    /// Writes the rest: the findings, the verdict and the distributions of `metrics`. `wall` is the
    /// real time of the runs.
    pub fn write_conclusion(
        self,
        out: &mut impl Write,
        wall: Option<Duration>,
        metrics: &[String],
    ) -> io::Result<()> {
        findings::write(out, self.summary)?;
        text::last_line(out, self.summary, wall)?;
        text::distributions(out, self.summary, metrics)
    }

    pub fn write_junit(self, out: &mut impl Write) -> io::Result<()> {
        junit::write(out, self)
    }

    /// Returns the summary as a line of JSON, with a replay command for each failure and example
    /// seed.
    pub fn json_line(self) -> String {
        let mut value = json!(self.summary);
        if let Some(verified) = Coverage::of_sweep(self.summary).verified() {
            value["verified"] = verified.into();
        }
        for (index, failure) in self.summary.failures.iter().enumerate() {
            value["failures"][index]["replay"] = self.failure_command(failure).into();
            if let Some(signature) = &failure.signature {
                value["failures"][index]["signature"]["text"] = signature.to_string().into();
            }
        }
        for (index, property) in self.summary.properties.iter().enumerate() {
            for (key, example) in [("passing", &property.passing), ("failing", &property.failing)] {
                if let Some(example) = example {
                    let command = self.example_command(property, example);
                    value["properties"][index][key]["replay"] = command.into();
                }
            }
        }
        format!("{}\n", json!(squall_record::Versioned::new(json!({ "summary": value }))))
    }

    pub(crate) fn example_command(self, property: &PropertyTally, example: &ExampleSeed) -> String {
        self.invocation.run_command(&property.file, &example.selection, example.seed)
    }

    fn first_run(self, failure: &DistinctFailure) -> Replay {
        self.invocation.replay(&failure.file, &failure.selection, Some(failure.first_seed))
    }

    fn failure_command(self, failure: &DistinctFailure) -> String {
        checked(self.first_run(failure).command("run"), failure.trace_hash.as_deref())
    }
}

/// Returns the rate of runs.
fn per_minute(runs: u64, elapsed: Duration) -> f64 {
    runs as f64 * 60.0 / elapsed.as_secs_f64().max(0.001)
}

/// Formats a number of runs: `1 run`, `2 runs`.
pub(crate) fn run_count(runs: u64) -> String {
    format!("{runs} run{}", if runs == 1 { "" } else { "s" })
}

/// Formats a share of the runs as `37%`, without rounding to 0% or 100%. Zero is `-`.
pub(crate) fn share(count: u64, runs: u64) -> String {
    match (100.0 * count as f64 / runs as f64).round() {
        _ if count == 0 => "-".to_owned(),
        0.0 => "<1%".to_owned(),
        100.0 if count < runs => ">99%".to_owned(),
        percent => format!("{percent}%"),
    }
}

fn verdict_word(summary: &SweepSummary) -> &'static str {
    match summary.verdict() {
        SweepVerdict::Error => "simulator error",
        verdict => verdict.as_str(),
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn single_run_is_not_plural() {
        assert_eq!([1, 2].map(super::run_count), ["1 run", "2 runs"]);
    }
}
