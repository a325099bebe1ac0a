//! Selects the requests on the page: all are plotted up to a limit, and a few notable ones include
//! full details.

use std::collections::{BTreeMap, BTreeSet};

use squall_record::{RequestRecord, RunRecord};

/// Maximum number of plotted points. This renders without delay and keeps the page below 2 MB.
pub(super) const POINTS_MAX: usize = 20_000;

/// Maximum number of requests that the HTML report highlights.
const NOTABLE_MAX: usize = 16;

/// Maximum number of highlighted requests per failed invariant.
const BLAMED_MAX: usize = 3;

/// A highlighted request and the reason for highlighting it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct NotableRequest {
    pub(super) index: usize,
    pub(super) why: String,
}

/// Returns the notable requests in send order: those in invariant violations, each phase's slowest
/// request and first failure of each kind, and any other traced request.
pub(super) fn notable(record: &RunRecord) -> Vec<NotableRequest> {
    let mut chosen: BTreeMap<usize, String> = BTreeMap::new();
    let mut add = |place: usize, why: String| {
        if place < record.requests.len() && chosen.len() < NOTABLE_MAX {
            chosen.entry(place).or_insert(why);
        }
    };
    for one in &record.summary.invariants {
        if one.passed == Some(false) {
            for place in one.blames.iter().take(BLAMED_MAX) {
                add(*place, format!("violates {}", one.name));
            }
        }
    }
    for phase in &record.summary.phases {
        let (name, requests) = (&phase.name, record.phase_requests(phase));
        let mut kinds = BTreeSet::new();
        for (index, sample) in &requests {
            if !sample.is_ok() && kinds.insert(sample.outcome) {
                add(*index, format!("first {} in “{name}”", sample.outcome));
            }
        }
        if let Some((index, _)) = requests.iter().rev().max_by_key(|(_, one)| one.latency_us) {
            add(*index, format!("slowest in “{name}”"));
        }
    }
    for place in record.request_traces.keys() {
        add(*place, "has a trace".to_owned());
    }
    let chosen = chosen.into_iter();
    chosen.map(|(place, why)| NotableRequest { index: place, why }).collect()
}

/// Returns the sorted indices of the requests to plot. Above the limit, it keeps the first and the
/// slowest request of each chunk, sampling successes and failures separately. The `detailed`
/// requests are always included.
pub(super) fn points(samples: &[RequestRecord], detailed: &[usize], most: usize) -> Vec<usize> {
    if samples.len() <= most {
        return (0..samples.len()).collect();
    }
    let most = most.saturating_sub(detailed.len()).max(most / 2);
    let (ok, failed): (Vec<usize>, Vec<usize>) =
        (0..samples.len()).partition(|place| samples[*place].is_ok());
    let failed = downsample(&failed, samples, most / 2);
    let ok = downsample(&ok, samples, most - failed.len());
    let detailed = detailed.iter().copied().filter(|index| *index < samples.len());
    let kept: BTreeSet<usize> = ok.into_iter().chain(failed).chain(detailed).collect();
    kept.into_iter().collect()
}

fn downsample(places: &[usize], samples: &[RequestRecord], most: usize) -> Vec<usize> {
    if places.len() <= most {
        return places.to_vec();
    }
    let stretches = places.chunks(places.len().div_ceil((most / 2).max(1)));
    let kept = stretches.flat_map(|stretch| {
        let slowest = stretch.iter().max_by_key(|at| samples[**at].latency_us);
        stretch.first().into_iter().chain(slowest)
    });
    kept.copied().collect()
}

#[cfg(test)]
mod tests {
    use squall_record::{Failure, HttpResult};

    use super::*;

    fn sample(place: usize) -> RequestRecord {
        let latency_us = if place == 777 { 9_000_000 } else { 500 };
        let outcome = match place % 100 {
            0 => HttpResult::Failure(Failure::Reset),
            _ => HttpResult::Status(200),
        };
        RequestRecord::new("load".into(), place as u64 * 1000, latency_us, outcome)
    }

    #[test]
    fn downsampling_keeps_slowest_and_failed_requests() {
        let samples: Vec<RequestRecord> = (0..10_000).map(sample).collect();
        assert_eq!(points(&samples, &[], 10_000).len(), 10_000);
        let kept = points(&samples, &[], 1000);
        assert!((500..=1000).contains(&kept.len()), "{}", kept.len());
        assert!(kept.contains(&777), "the slowest");
        let failed = kept.iter().filter(|at| !samples[**at].is_ok()).count();
        assert_eq!(failed, 100, "all failures fit within the limit");
        assert!(kept.is_sorted());
        let detailed = points(&samples, &[4321, 10_000], 1000);
        assert!(detailed.contains(&4321) && !kept.contains(&4321) && !detailed.contains(&10_000));
    }
}
