//! Compares runs. [`RunComparison`] compares two: before and after an edit, or with two seeds.
//!
//! | module | contents |
//! |---|---|
//! | `platforms`, `side_by_side` | compares many simulated runs with runs on a real platform |
//! | `startup` | suggests values for `system.startup` |
//! | `versions` | the significant differences between two configurations over many seeds |

mod platforms;
mod side_by_side;
mod startup;
mod versions;

use std::io::{self, Write};

use squall_record::Summary;

use crate::checks::{self, CheckRow, result_label};
use crate::metrics::{self, MetricRow, MetricTolerance};
use crate::text::{PLAIN, QUIET, TextTable};
pub use platforms::PlatformComparison;
pub use versions::{SEEDS_MIN, VersionDifferences};

/// The differences between two runs.
#[derive(Debug)]
pub struct RunComparison {
    /// The checks whose results differ between the two runs, as `([name, phase], [first result,
    /// second result])`.
    checks: Vec<([String; 2], [&'static str; 2])>,
    metrics: Vec<MetricRow>,
    /// Whether both runs have requests in a phase of the same name.
    has_common_phase: bool,
}

impl RunComparison {
    /// Compares the phases and checks that both runs have.
    pub fn new(runs: [&Summary; 2], tolerance: MetricTolerance) -> Self {
        let [one, other] = runs.map(|run| checks::all_checks(run).collect::<Vec<_>>());
        let both = one.iter().filter_map(|result| {
            let is_same = |other: &&CheckRow<'_>| name(other) == name(result);
            Some((result, other.iter().find(is_same)?))
        });
        let differ = both.filter(|(one, other)| one.passed != other.passed);
        let results =
            differ.map(|(one, other)| (name(one), [one, other].map(|it| result_label(it.passed))));
        let all = runs.map(metrics::from_summary);
        let mut rows = metrics::side_by_side(&all);
        let is_common = |row: &MetricRow| {
            all.iter().all(|run_metrics| run_metrics.iter().any(|one| one.phase == row.phase))
        };
        rows.retain(is_common);
        let has_common_phase = !rows.is_empty();
        let differs = |row: &MetricRow| match row.values[..] {
            [Some(one), Some(other)] => !tolerance.allows(row.unit, one, other),
            _ => true,
        };
        rows.retain(differs);
        Self { checks: results.collect(), metrics: rows, has_common_phase }
    }

    pub fn is_empty(&self) -> bool {
        self.empty_message().is_some() && self.has_common_phase
    }

    /// Returns the message to print if there are no differences to list.
    pub(crate) fn empty_message(&self) -> Option<&'static str> {
        match (self.checks.is_empty() && self.metrics.is_empty(), self.has_common_phase) {
            (false, _) => None,
            (true, true) => Some("no significant difference"),
            (true, false) => Some("nothing to compare: the runs have no phase in common"),
        }
    }

    /// Returns the table rows: name, phase, both values and their difference.
    pub(crate) fn rows(&self) -> impl Iterator<Item = [String; 5]> {
        let results = self.checks.iter().map(|([what, phase], labels)| {
            let [one, other] = labels.map(str::to_owned);
            [what.clone(), phase.clone(), one, other, String::new()]
        });
        let run_metrics = self.metrics.iter().map(|row| {
            let [one, other] = [row.values[0], row.values[1]];
            let show = |value: Option<f64>| value.map_or("–".to_owned(), |it| row.unit.show(it));
            let difference =
                one.zip(other).map(|(one, other)| row.unit.show_difference(other - one));
            let phase = format!("in “{}”", row.phase);
            [row.name.clone(), phase, show(one), show(other), difference.unwrap_or_default()]
        });
        results.chain(run_metrics)
    }

    /// Writes the differences as a text table, with the run names as column headings.
    pub fn write(&self, out: &mut impl Write, names: [&str; 2]) -> io::Result<()> {
        if let Some(message) = self.empty_message() {
            return writeln!(out, "{message}");
        }
        let mut table = TextTable::new();
        table.row(QUIET, ["", "", names[0], names[1], "difference"]);
        for row in self.rows() {
            table.add(PLAIN, row.to_vec());
        }
        table.write(out)
    }
}

fn name(one: &CheckRow<'_>) -> [String; 2] {
    let phase = one.phase.map(|phase| format!("in “{phase}”"));
    [one.what.to_owned(), phase.unwrap_or_default()]
}
