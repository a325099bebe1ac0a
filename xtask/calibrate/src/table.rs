//! Output formatting: a text table, or the same rows as JSON.

use std::fmt::Write;

use serde::Serialize;

use crate::distance::{DistributionDistance, LatencySummary};
use crate::plan::{LossDirection, MeasurementKind};

/// Results for one measurement kind and loss rate, on Linux and in the simulation.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct MeasurementRow {
    pub(crate) what: MeasurementKind,
    /// Packet loss rate, in percent.
    pub(crate) loss_percent: u8,
    pub(crate) direction: LossDirection,
    /// Latencies on the Linux kernel. `None` with `--simulated-only`.
    pub(crate) linux: Option<LatencySummary>,
    pub(crate) simulated: Option<LatencySummary>,
    pub(crate) distance: Option<DistributionDistance>,
}

/// Formats the table: one line for Linux, and one for the simulation with the distance between
/// them.
pub(crate) fn format_table(rows: &[MeasurementRow]) -> String {
    let mut text = format!(
        "{:<8} {:>5} {:<10} {:>6} {:>8} {:>8} {:>8} {:>8} {:>9} {:>9}  {}\n",
        "what", "loss", "platform", "count", "p50", "p75", "p90", "p95", "p99", "max", "distance"
    );
    for row in rows {
        let distance = row.distance.map_or(String::new(), |distance| {
            let DistributionDistance { ks, area_ms, .. } = distance;
            let chance = distance.ks_critical;
            format!("KS {ks:.3} (critical: {chance:.3}), area {area_ms:.1} ms")
        });
        let platforms =
            [("linux", row.linux, String::new()), ("simulated", row.simulated, distance)];
        for (platform, summary, distance) in platforms {
            let Some(summary) = summary else { continue };
            // Writing to a string cannot fail.
            let _ = writeln!(
                text,
                "{:<8} {:>4}% {platform:<10} {:>6} {:>8.1} {:>8.1} {:>8.1} {:>8.1} {:>9.1} {:>9.1}  {distance}",
                row.what.name(),
                row.loss_percent,
                summary.count,
                summary.p50,
                summary.p75,
                summary.p90,
                summary.p95,
                summary.p99,
                summary.max,
            );
        }
    }
    text
}
