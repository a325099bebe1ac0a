//! How often each class of disturbance occurs in a period, and how much of it the baseline exempts.

use std::collections::BTreeMap;
use std::ops::Range;

use serde::{Deserialize, Serialize};
use squall_record::HttpResult;

use super::Run;
use super::disturbance::{self, Disturbance, DisturbanceKind};

/// A service or a client, and what is counted for it.
pub(super) type Class = (String, Counted);

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) enum Counted {
    /// The time in which a container is not ready, or a client sends nothing.
    Downtime,
    Error(HttpResult),
    AllErrors,
}

/// A frequency in thousandths. It is a share of a client's requests, or a mean number of unready containers.
pub(super) type Frequency = u32;

pub(super) const ALWAYS: Frequency = 1_000;

/// Allows for one more error than expected in the quiet seconds at the reduced load.
const MARGIN: Frequency = 50;

const SECOND_US: u64 = 1_000_000;

/// Returns the highest frequency that is about that of the baseline. It is twice as high, but leaves at least a third
/// of the baseline's successes, or of its time with one more ready container.
fn exempt(baseline: Frequency) -> Frequency {
    let all = baseline.max(1).next_multiple_of(ALWAYS);
    (2 * baseline + MARGIN).min(all - (all - baseline) / 3)
}

/// Returns a class that is much more frequent in `all` than in `baseline`, with both frequencies.
pub(super) fn excess(
    all: BTreeMap<Class, Frequency>,
    baseline: &BTreeMap<Class, Frequency>,
) -> Option<(Class, Frequency, Frequency)> {
    let compared = all.into_iter().filter_map(|(class, now)| {
        let before = *baseline.get(&class)?;
        (now > exempt(before)).then_some((class, now, before))
    });
    // An unready container often causes the errors, and one kind of error explains their total.
    compared.min_by_key(|((_, counted), ..)| *counted)
}

/// Returns the frequency of each class in `all` that depends on the baseline, and occurs in `period_us`.
///
/// Each second with requests has the same weight, because the load of a quiet period rises after an error.
pub(super) fn measure(
    run: &Run<'_>,
    all: &[Disturbance<'_>],
    period_us: Range<u64>,
) -> BTreeMap<Class, Frequency> {
    let Range { start: from_us, end: to_us } = period_us;
    let second = |at_us: u64| at_us.saturating_sub(from_us) / SECOND_US;
    let [first, end] =
        [from_us, to_us].map(|at_us| run.requests.partition_point(|it| it.sent_us < at_us));
    let overlapping = all.iter().filter(|it| it.to_us > from_us && it.from_us < to_us);
    let overlapping = overlapping.filter(|it| it.depends_on_baseline());

    // An error that lasts into the period counts in its first second.
    let earlier = overlapping.clone().filter_map(|it| match it.kind {
        DisturbanceKind::Error(index, _) if index < first => Some(index),
        _ => None,
    });
    let mut counts = BTreeMap::<&str, BTreeMap<u64, usize>>::new();
    for request in earlier.chain(first..end).map(|index| &run.requests[index]) {
        if let Some(client) = disturbance::client(run, request) {
            *counts.entry(client).or_default().entry(second(request.sent_us)).or_default() += 1;
        }
    }

    let mut shares = BTreeMap::<Class, f64>::new();
    for one in overlapping {
        let share = match one.kind {
            DisturbanceKind::Error(index, _) => {
                let seconds = &counts[one.subject];
                1.0 / (seconds[&second(run.requests[index].sent_us)] * seconds.len()) as f64
            }
            // A longer baseline would have it all the time.
            _ if one.is_final() => 1.0,
            _ => {
                let duration_us = one.to_us.min(to_us) - one.from_us.max(from_us);
                duration_us as f64 / (to_us - from_us) as f64
            }
        };
        one.classes().for_each(|class| *shares.entry(class).or_default() += share);
    }
    let round = |share: f64| (share * f64::from(ALWAYS)).round() as Frequency;
    shares.into_iter().map(|(class, share)| (class, round(share))).collect()
}
