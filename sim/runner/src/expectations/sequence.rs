//! Matches a phase's requests against a `sequence`: a regular expression over requests, in which
//! each item is a predicate with a repetition count.
//!
//! For each item, the matcher tracks the set of positions at which the preceding items can end, and
//! extends each by every allowed number of matching requests. This finds the longest partial match
//! in O(items × requests) steps.

use squall_record::{Name, RequestRecord};

use super::PodWorkloads;
use squall_scenario::file::{Located, RequestRun};

/// Where matching requests against a `sequence` expectation failed: the furthest point that any
/// partial match reached.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Mismatch {
    /// The index of the first request that does not match, or the number of requests if there are
    /// too few.
    pub(super) at: usize,
    /// The index of the last `sequence` item whose matching reached the request at `at`.
    pub(super) item: usize,
}

/// Matches all requests, in send order, against the items of a `sequence` expectation.
pub(super) fn match_sequence(
    runs: &[RequestRun],
    samples: &[&RequestRecord],
    workloads: &PodWorkloads,
) -> Result<(), Mismatch> {
    let all = samples.len();
    let mut places = vec![false; all + 1];
    places[0] = true;
    let mut misfit = Mismatch { at: 0, item: 0 };
    for (item, run) in runs.iter().enumerate() {
        let (least, most) = run.requests.whole_numbers();
        // The number of consecutive matching requests from each position.
        let mut fitting = vec![0; all + 1];
        for at in (0..all).rev() {
            if matches_item(run, samples[at], workloads) {
                fitting[at] = fitting[at + 1] + 1;
            }
        }
        // The positions at which this item can end, as a difference array: +1 at the start of a
        // range, -1 after it.
        let mut changes = vec![0_i64; all + 2];
        for at in (0..=all).filter(|at| places[*at]) {
            let most = fitting[at].min(most);
            if at + most >= misfit.at {
                misfit = Mismatch { at: at + most, item };
            }
            if least <= most {
                changes[at + least] += 1;
                changes[at + most + 1] -= 1;
            }
        }
        let mut open = 0;
        for (place, change) in places.iter_mut().zip(&changes) {
            open += change;
            *place = open > 0;
        }
    }
    if places[all] { Ok(()) } else { Err(misfit) }
}

fn matches_item(run: &RequestRun, sample: &RequestRecord, workloads: &PodWorkloads) -> bool {
    let is_one = |wanted: &[Located<String>], name: &Option<Name>| {
        let mut each = wanted.iter();
        wanted.is_empty()
            || name.as_ref().is_some_and(|name| {
                each.any(|wanted| workloads.matches(&wanted.value, name.as_str()))
            })
    };
    let nanos = sample.latency_us as f64 * 1e3;
    (run.status.is_empty() || run.status.contains(&sample.outcome.to_string()))
        && is_one(&run.backend, &sample.backend)
        && is_one(&run.database, &sample.database)
        && run.latency.as_ref().is_none_or(|stall| stall.0.holds(nanos))
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::prelude::*;
    use squall_record::HttpResult;

    use super::*;
    use squall_scenario::units::{Comparison, QuantityKind};

    fn sample(status: u16) -> RequestRecord {
        RequestRecord::new("load".into(), 0, 0, HttpResult::Status(status))
    }

    fn run(requests: &str, status: &[u16]) -> RequestRun {
        RequestRun {
            requests: Comparison::read(requests, QuantityKind::Count).unwrap(),
            status: status.iter().map(u16::to_string).collect(),
            backend: vec![],
            database: vec![],
            latency: None,
        }
    }

    fn reads(runs: &[RequestRun], statuses: &[u16]) -> Result<(), Mismatch> {
        let samples: Vec<RequestRecord> = statuses.iter().map(|status| sample(*status)).collect();
        match_sequence(runs, &Vec::from_iter(&samples), &PodWorkloads::default())
    }

    #[test]
    fn mismatch_reports_the_first_unmatched_request() {
        let runs = [run("2", &[200]), run(">= 1", &[200, 502]), run("1", &[502])];
        assert_eq!(reads(&runs, &[200, 200, 200, 502]), Ok(()));
        assert_eq!(reads(&runs, &[200, 200, 502, 502, 502]), Ok(()));
        let misfit = |at, item| Err(Mismatch { at, item });
        assert_eq!(reads(&runs, &[200, 502, 502]), misfit(1, 0));
        assert_eq!(reads(&runs, &[200, 200, 502, 404]), misfit(3, 2));
        // Too few requests: none is left for the last item.
        assert_eq!(reads(&runs, &[200, 200, 200]), misfit(3, 2));
        assert_eq!(reads(&runs, &[]), misfit(0, 0));
        assert_eq!(reads(&[run(">= 0", &[200])], &[]), Ok(()));
        assert_eq!(reads(&[run("< 3", &[])], &[200, 200, 200]), misfit(2, 0));
    }

    /// A brute-force reference matcher.
    fn brute_force(runs: &[RequestRun], statuses: &[u16]) -> bool {
        let Some((first, rest)) = runs.split_first() else {
            return statuses.is_empty();
        };
        (0..=statuses.len()).any(|count| {
            let (taken, left) = statuses.split_at(count);
            let all_fit =
                taken.iter().all(|s| matches_item(first, &sample(*s), &PodWorkloads::default()));
            first.requests.holds(count as f64) && all_fit && brute_force(rest, left)
        })
    }

    proptest! {
        #[test]
        fn matcher_agrees_with_brute_force(
            runs in vec(("[0-3]|>= [0-3]|> [0-2]|<= 2|< 3|1\\.\\.3", vec(0..3_u16, 0..3)), 1..4),
            statuses in vec(0..3_u16, 0..9),
        ) {
            let runs: Vec<RequestRun> = runs.iter().map(|(count, of)| run(count, of)).collect();
            let read = reads(&runs, &statuses);
            prop_assert_eq!(read.is_ok(), brute_force(&runs, &statuses));
            if let Err(misfit) = read {
                // The requests before the mismatch must match a prefix of the items.
                let mut open: Vec<RequestRun> = runs[..=misfit.item].to_vec();
                open[misfit.item].requests = Comparison::read(">= 0", QuantityKind::Count).unwrap();
                let is_read = brute_force(&open, &statuses[..misfit.at]);
                prop_assert!(is_read);
            }
        }
    }
}
