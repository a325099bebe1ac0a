//! Reduces and rounds durations, rates and percentages.

use std::time::Duration;

use squall_scenario::file::client::{BodyTemplate, FlowRequest, ResponseCheck};
use squall_scenario::file::link::network;
use squall_scenario::file::{
    GeneratedWorkload, LoadChange, PhaseLength, RequestPace, Scenario, ScenarioClient,
};

use super::{ShrinkSearch, action, structure};

/// Minimum fault duration after shrinking. Shorter faults are unrealistic: even `docker kill` takes
/// longer to return.
const FAULT_MIN: Duration = Duration::from_millis(100);

/// Shortens the phases.
pub(super) fn reduce_duration(search: &mut ShrinkSearch<'_>) {
    for phase in 0..search.best.phases.len() {
        shift_steps_earlier(search, phase);
    }
    for phase in 0..search.best.phases.len() {
        search.simplify(
            |scenario| shorter_length(&scenario.phases[phase].length),
            |scenario, length| scenario.phases[phase].length = length,
        );
    }
}

/// Reduces the load, and the times and strengths of the faults.
pub(super) fn reduce(search: &mut ShrinkSearch<'_>) {
    for phase in 0..search.best.phases.len() {
        search.try_change(|scenario| scenario.phases[phase].load.clear());
    }
    clients(search);
    generated_workload(search);
    for (phase, step) in structure::step_indices(&search.best) {
        search.simplify(
            |scenario| {
                let duration = scenario.phases[phase].steps[step].duration;
                let shorter = duration.map(shorter).unwrap_or_default().into_iter();
                shorter.filter(|duration| *duration >= FAULT_MIN).collect()
            },
            |scenario, duration| scenario.phases[phase].steps[step].duration = Some(duration),
        );
        search.simplify(
            |scenario| shorter(scenario.phases[phase].steps[step].at),
            |scenario, at| scenario.phases[phase].steps[step].at = at,
        );
        search.simplify(
            |scenario| action::weaker(&scenario.phases[phase].steps[step].action),
            |scenario, action| scenario.phases[phase].steps[step].action = action,
        );
    }
    search.try_change(|scenario| {
        scenario.network = network();
        scenario.links.clear();
    });
}

/// Returns shorter phase lengths, in time or in requests.
fn shorter_length(length: &PhaseLength) -> Vec<PhaseLength> {
    match *length {
        PhaseLength::For(duration) => shorter(duration).into_iter().map(PhaseLength::For).collect(),
        PhaseLength::Requests(count) => {
            [count / 10, count / 4, count / 2, count * 3 / 4, count - 1]
                .into_iter()
                .filter(|fewer| (1..count).contains(fewer))
                .map(PhaseLength::Requests)
                .collect()
        }
        PhaseLength::Rollout { .. } | PhaseLength::Workload(_) | PhaseLength::Write(_) => {
            Vec::new()
        }
    }
}

/// Moves all steps of a phase earlier by the same amount, preserving their order and overlaps.
fn shift_steps_earlier(search: &mut ShrinkSearch<'_>, phase: usize) {
    let first = |scenario: &Scenario| {
        let steps = scenario.phases[phase].steps.iter();
        steps.map(|step| step.at).min().unwrap_or_default()
    };
    search.simplify(
        |scenario| shorter(first(scenario)),
        |scenario, at| {
            let by = first(scenario) - at;
            for step in &mut scenario.phases[phase].steps {
                step.at -= by;
            }
        },
    );
}

fn clients(search: &mut ShrinkSearch<'_>) {
    for at in 0..search.best.clients.len() {
        let mut change = |change: fn(&mut ScenarioClient)| {
            search.try_change(|scenario| change(&mut scenario.clients[at]));
        };

        // A request without its credentials or its element would fail for a different reason.
        fn plain(client: &mut ScenarioClient) -> Option<&mut FlowRequest> {
            let is_single = client.requests().count() == 1 && client.environment.is_empty();
            let request = client.requests_mut().next().filter(|_| is_single)?;
            let is_unchecked = request.expect == ResponseCheck::default();
            (is_unchecked && request.operation.is_none()).then_some(request)
        }

        change(|client| {
            plain(client).into_iter().for_each(|request| request.headers.clear());
            client.remove_unused_variables();
        });
        change(|client| {
            if let Some(request) = plain(client) {
                request.body = BodyTemplate::Text(String::new());
            }
            client.remove_unused_variables();
        });

        change(|client| client.keep_alive = false);
        change(|client| client.keep_body = false);
        change(|client| client.backend = None);
        change(|client| client.database = None);
        change(|client| client.users = 1);
        change(|client| client.users = client.users.div_ceil(2));
        search.simplify(
            |scenario| slower(scenario.clients[at].pace),
            |scenario, pace| scenario.clients[at].pace = pace,
        );
    }

    for phase in 0..search.best.phases.len() {
        for at in 0..search.best.phases[phase].load.len() {
            let LoadChange::Pace(pace) = search.best.phases[phase].load[at].1 else {
                continue;
            };
            let _ = slower(pace).into_iter().any(|pace| {
                search.try_change(|scenario| {
                    scenario.phases[phase].load[at].1 = LoadChange::Pace(pace);
                })
            });
        }
    }
}

/// Reduces the maintenance functions, the clients and the rate of a generated workload.
fn generated_workload(search: &mut ShrinkSearch<'_>) {
    let layout = search.goal.layout;
    let simpler = |scenario: &Scenario| {
        let Some(current) = &scenario.generated_workload else { return Vec::new() };
        let without = (0..current.maintenance.len()).map(|index| {
            let mut workload = current.clone();
            workload.maintenance.remove(index);
            workload
        });
        let count = layout.concurrency(current) as u32;
        let fewer = [1, count.div_ceil(2), count - 1].into_iter().filter(|it| *it > 0);
        let fewer = fewer.map(|count| current.with_concurrency(count));
        let slower = longer_periods(current.interval()).into_iter();
        let slower =
            slower.map(|it| GeneratedWorkload { rate: Some(it.into()), ..current.clone() });
        without.chain(fewer).chain(slower).collect()
    };
    search.simplify(simpler, |scenario, it| scenario.generated_workload = Some(it));
}

/// Returns shorter candidates for `time`, shortest first: rounded values from 0 to 90% of it, and
/// `time` with fewer significant digits.
pub(super) fn shorter(time: Duration) -> Vec<Duration> {
    let ns = time.as_nanos();
    let parts = [0, 10, 25, 50, 75, 90].map(|percent| rounded(ns * percent / 100, 2));
    let mut all: Vec<u128> = parts.into_iter().chain([rounded(ns, 1), rounded(ns, 2)]).collect();
    all.sort_unstable();
    all.dedup();
    all.retain(|less| *less < ns);
    let nanos = |ns| Duration::from_nanos(u64::try_from(ns).unwrap_or(u64::MAX));
    all.into_iter().map(nanos).collect()
}

/// Rounds down to `digits` significant digits.
fn rounded(number: u128, digits: u32) -> u128 {
    let length = number.checked_ilog10().map_or(0, |log| log + 1);
    let grain = 10_u128.pow(length.saturating_sub(digits));
    number / grain * grain
}

/// Returns slower request rates, slowest first.
fn slower(pace: RequestPace) -> Vec<RequestPace> {
    match pace {
        RequestPace::Open { period } => {
            longer_periods(period).into_iter().map(|period| RequestPace::Open { period }).collect()
        }
        RequestPace::Closed { pause } => [10, 4, 2]
            .map(|factor| rounded(pause.as_nanos() * factor, 1))
            .into_iter()
            .filter(|ns| *ns > pause.as_nanos())
            .map(|ns| RequestPace::Closed {
                pause: Duration::from_nanos(u64::try_from(ns).unwrap_or(u64::MAX)),
            })
            .collect(),
    }
}

/// Returns the periods of lower rates, longest first.
fn longer_periods(period: Duration) -> Vec<Duration> {
    let per_hour = 3_600_000_000_000 / period.as_nanos().max(1);
    let second = 3600;
    let fewer = [10, 25, 50, 75, 90].map(|percent| {
        let per_hour = per_hour * percent / 100;
        // Above one request per second, use whole rates.
        match per_hour / second {
            0 => rounded(per_hour, 1),
            per_second => rounded(per_second, 1) * second,
        }
    });
    let periods = fewer.into_iter().filter(|per_hour| *per_hour > 0);
    let periods = periods.map(|per_hour| (3_600_000_000_000.0 / per_hour as f64).round());
    let mut periods = Vec::from_iter(periods.map(|ns| Duration::from_nanos(ns as u64)));
    periods.dedup();
    periods
}
