//! Divides the selected experiments into series. The result does not depend on the machine.

use std::time::Duration;

use squall_record::Experiment;
use squall_scenario::file::ExperimentGroup;

use crate::SweepScenario;

/// Maximum number of experiments in a series. It limits the work that a failure repeats.
const SERIES_MAX: usize = 24;

/// The fewest experiments for which a third or a fourth series is worth its start and its quiet period.
const SERIES_MIN: usize = 4;

/// Below the first cost of a start, four series can run at once. From the second, one does.
const CHEAP_START: Duration = Duration::from_millis(50);
const EXPENSIVE_START: Duration = Duration::from_secs(10);

/// The runs with which a search begins.
pub struct Schedule {
    /// The selected experiments and their groups, in the order of the scenario.
    pub names: Vec<String>,
    /// The groups that run in place of their members.
    pub(super) groups: Vec<ExperimentGroup>,
    pub(super) series: Vec<Vec<String>>,
}

impl Schedule {
    /// Returns the schedule for the experiments that `source` selects, by default all.
    pub fn new(source: &SweepScenario, is_simulated: bool) -> Self {
        let plan = source.testbed.base();
        let scenario = &plan.scenario;
        let selected = &source.selection.experiments;

        // An experiment with a saved finding is likely to fail, and would then be repeated alone.
        let has_finding =
            |name: &String| source.testbed.findings().iter().any(|it| it.may_occur_in(name, plan));
        let mut groups = scenario.groups();
        groups.retain(|it| selected.is_empty() && !it.members.iter().any(has_finding));

        let wanted = if selected.is_empty() { scenario.experiments() } else { selected.clone() };
        let mut names = scenario.selectable_experiments();
        names.retain(|name| wanted.contains(name) || groups.iter().any(|it| it.name == *name));

        let has_lasting_effect = |name: &String| {
            let mut experiments = scenario.phases.iter().filter(|it| it.is_experiment);
            experiments.any(|it| it.name.value == *name && it.has_lasting_effect())
        };
        let first = names.iter().filter(|name| groups.iter().all(|it| !it.members.contains(name)));
        let (alone, shared): (Vec<_>, Vec<_>) = first.cloned().partition(has_lasting_effect);
        let width = if is_simulated { width(source.testbed.start_cost(), shared.len()) } else { 1 };
        Self { names, groups, series: divide(&shared, &alone, width) }
    }

    pub(super) fn group(&self, name: &str) -> Option<&ExperimentGroup> {
        self.groups.iter().find(|it| it.name == name)
    }

    /// Returns the members of the group `name`, or else that experiment.
    pub(super) fn members(&self, name: &str) -> Vec<String> {
        self.group(name).map_or_else(|| vec![name.to_owned()], |it| it.members.clone())
    }

    pub(super) fn position(&self, name: &str) -> Option<usize> {
        self.names.iter().position(|it| it == name)
    }

    /// Returns the number of selected experiments that have one of `results`, and the number of all.
    pub(super) fn progress<'a>(
        &self,
        results: impl Iterator<Item = &'a Experiment>,
    ) -> (usize, usize) {
        let count = self.names.len() - self.groups.len();
        (count - self.remaining(results).len(), count)
    }

    /// Returns the selected experiments that have none of `results`, either alone or in a group.
    pub(super) fn remaining<'a>(
        &self,
        results: impl Iterator<Item = &'a Experiment>,
    ) -> Vec<String> {
        let ended = Vec::from_iter(results.flat_map(|it| self.members(&it.name)));
        let mut names = self.names.clone();
        names.retain(|name| self.group(name).is_none() && !ended.contains(name));
        names
    }
}

/// Returns the number of series among which `count` experiments alternate. Each costs a start, and can use a core.
fn width(start_cost: Option<Duration>, count: usize) -> usize {
    match start_cost {
        Some(cost) if cost < CHEAP_START => (count / SERIES_MIN).clamp(2, 4),
        Some(cost) if cost >= EXPENSIVE_START => 1,
        _ => 2,
    }
}

/// Divides experiments into batches, and distributes each batch in turn among `width` series. Each of
/// `alone` gets its own series.
pub(super) fn divide(shared: &[String], alone: &[String], width: usize) -> Vec<Vec<String>> {
    let batches = shared.len().div_ceil(SERIES_MAX * width).max(1);
    let series = shared.chunks(shared.len().div_ceil(batches).max(1)).flat_map(|batch| {
        (0..width.min(batch.len()))
            .map(|first| batch[first..].iter().step_by(width).cloned().collect())
    });
    series.chain(alone.chunks(1).map(<[String]>::to_vec)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cheaper_starts_get_more_series() {
        let millis = |ms| Some(Duration::from_millis(ms));
        let widths = [millis(0), millis(3_000), millis(20_000), None].map(|cost| width(cost, 20));
        assert_eq!(widths, [4, 2, 1, 2]);
        assert_eq!(width(millis(0), 9), 2);
    }

    #[test]
    fn progress_counts_each_member_of_a_group_once() {
        let names = ["a", "bc", "b", "c", "d"].map(str::to_owned).to_vec();
        let groups = vec![ExperimentGroup {
            name: names[1].clone(),
            members: names[2..4].to_vec(),
            interval: Duration::ZERO,
        }];
        let schedule = Schedule { names, groups, series: Vec::new() };
        let results = ["d", "bc", "b", "final checks"]
            .map(|name| Experiment { name: name.to_owned(), ..Experiment::default() });
        assert_eq!(schedule.progress(results.iter()), (3, 4));
    }
}
