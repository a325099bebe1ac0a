//! Derives values for `system.startup` from the startup times measured on a real platform.

use std::collections::BTreeMap;

use squall_record::{Startup, Summary};

use crate::metrics::{MetricTolerance, MetricUnit};

/// Returns the startup time in milliseconds with which a service would listen as late in the
/// simulation as in the real runs, for each service that is out of tolerance.
pub(super) fn suggest(
    simulated: &[Summary],
    real: &[Summary],
    tolerance: MetricTolerance,
) -> BTreeMap<String, u64> {
    let services = real.iter().flat_map(|run| run.startups.keys());
    let suggestions = services.filter_map(|service| {
        let real_ms = median(real, service)?.listening_ms?;
        // An emulator or a stub listens immediately.
        let immediate = Startup { assumed_ms: 0, listening_ms: Some(0) };
        let Startup { assumed_ms, listening_ms } = median(simulated, service).unwrap_or(immediate);
        let simulated_ms = listening_ms?;
        // The remainder is simulated in any case, such as waiting for a database.
        let suggested_ms = (real_ms + assumed_ms).saturating_sub(simulated_ms);
        let is_close = tolerance.allows(MetricUnit::Time, assumed_ms as f64, suggested_ms as f64);
        (!is_close).then(|| (service.clone(), (suggested_ms + 5) / 10 * 10))
    });
    suggestions.collect()
}

fn median(runs: &[Summary], service: &str) -> Option<Startup> {
    let mut all = Vec::from_iter(runs.iter().filter_map(|run| run.startups.get(service)));
    all.sort_by_key(|startup| startup.listening_ms);
    all.get(all.len() / 2).map(|startup| **startup)
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn run(startups: Value) -> [Summary; 1] {
        [Summary { startups: serde_json::from_value(startups).unwrap(), ..Summary::default() }]
    }

    #[test]
    fn suggestion_excludes_simulated_waiting_and_services_within_tolerance() {
        let startup = |assumed: u64, listening: u64| json!({"assumed_ms": assumed, "listening_ms": listening});
        let simulated = run(json!({"api": startup(500, 2_500), "db": startup(900, 900)}));
        let real = run(
            json!({"api": startup(0, 5_000), "db": startup(0, 950), "stub": startup(0, 1_204)}),
        );
        let suggested = suggest(&simulated, &real, MetricTolerance::default());
        assert_eq!(json!(suggested), json!({"api": 3_000, "stub": 1_200}));
    }
}
