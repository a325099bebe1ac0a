//! Matches a phase's requests against a `sequence`: a regular expression over requests, in which
//! each item is a predicate with a repetition count.
//!
//! For each item, the matcher tracks the set of positions at which the preceding items can end, and
//! extends each by every allowed number of matching requests. This finds the longest partial match
//! in O(items × requests) steps.

use squall_record::{Name, Pods, RequestRecord};

use super::matches_host;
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
    requests: &[&RequestRecord],
    pods: &Pods<'_>,
) -> Result<(), Mismatch> {
    let all = requests.len();
    let mut is_reachable = vec![false; all + 1];
    is_reachable[0] = true;
    let mut mismatch = Mismatch { at: 0, item: 0 };
    for (item, run) in runs.iter().enumerate() {
        let (min, max) = run.requests.whole_numbers();
        // The number of consecutive matching requests from each position.
        let mut matching_counts = vec![0; all + 1];
        for at in (0..all).rev() {
            if matches_item(run, requests[at], pods) {
                matching_counts[at] = matching_counts[at + 1] + 1;
            }
        }
        // The positions at which this item can end, as a difference array: +1 at the start of a
        // range, -1 after it.
        let mut changes = vec![0_i64; all + 2];
        for at in (0..=all).filter(|at| is_reachable[*at]) {
            let max = matching_counts[at].min(max);
            if at + max >= mismatch.at {
                mismatch = Mismatch { at: at + max, item };
            }
            if min <= max {
                changes[at + min] += 1;
                changes[at + max + 1] -= 1;
            }
        }
        let mut open = 0;
        for (is_end, change) in is_reachable.iter_mut().zip(&changes) {
            open += change;
            *is_end = open > 0;
        }
    }
    if is_reachable[all] { Ok(()) } else { Err(mismatch) }
}

fn matches_item(run: &RequestRun, request: &RequestRecord, pods: &Pods<'_>) -> bool {
    let matches_any = |patterns: &[Located<String>], name: &Option<Name>| {
        let mut each = patterns.iter();
        patterns.is_empty()
            || name.as_ref().is_some_and(|name| {
                each.any(|pattern| matches_host(pods, &pattern.value, name.as_str()))
            })
    };
    let nanos = request.latency_us as f64 * 1e3;
    (run.status.is_empty() || run.status.contains(&request.outcome.to_string()))
        && matches_any(&run.backend, &request.backend)
        && matches_any(&run.database, &request.database)
        && run.latency.as_ref().is_none_or(|latency| latency.0.holds(nanos))
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::prelude::*;
    use squall_record::HttpResult;

    use super::*;
    use squall_scenario::units::{Comparison, QuantityKind};

    fn request(status: u16) -> RequestRecord {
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

    fn match_statuses(runs: &[RequestRun], statuses: &[u16]) -> Result<(), Mismatch> {
        let requests: Vec<RequestRecord> = statuses.iter().map(|status| request(*status)).collect();
        match_sequence(runs, &Vec::from_iter(&requests), &Pods::new(&[]))
    }

    #[test]
    fn mismatch_reports_the_first_unmatched_request() {
        let runs = [run("2", &[200]), run(">= 1", &[200, 502]), run("1", &[502])];
        assert_eq!(match_statuses(&runs, &[200, 200, 200, 502]), Ok(()));
        assert_eq!(match_statuses(&runs, &[200, 200, 502, 502, 502]), Ok(()));
        let mismatch = |at, item| Err(Mismatch { at, item });
        assert_eq!(match_statuses(&runs, &[200, 502, 502]), mismatch(1, 0));
        assert_eq!(match_statuses(&runs, &[200, 200, 502, 404]), mismatch(3, 2));
        // Too few requests: none is left for the last item.
        assert_eq!(match_statuses(&runs, &[200, 200, 200]), mismatch(3, 2));
        assert_eq!(match_statuses(&runs, &[]), mismatch(0, 0));
        assert_eq!(match_statuses(&[run(">= 0", &[200])], &[]), Ok(()));
        assert_eq!(match_statuses(&[run("< 3", &[])], &[200, 200, 200]), mismatch(2, 0));
    }

    /// A brute-force reference matcher.
    fn brute_force(runs: &[RequestRun], statuses: &[u16]) -> bool {
        let Some((first, rest)) = runs.split_first() else {
            return statuses.is_empty();
        };
        (0..=statuses.len()).any(|count| {
            let (taken, left) = statuses.split_at(count);
            let all_match =
                taken.iter().all(|s| matches_item(first, &request(*s), &Pods::new(&[])));
            first.requests.holds(count as f64) && all_match && brute_force(rest, left)
        })
    }

    proptest! {
        #[test]
        fn matcher_agrees_with_brute_force(
            runs in vec(("[0-3]|>= [0-3]|> [0-2]|<= 2|< 3|1\\.\\.3", vec(0..3_u16, 0..3)), 1..4),
            statuses in vec(0..3_u16, 0..9),
        ) {
            let runs: Vec<RequestRun> = runs.iter().map(|(count, of)| run(count, of)).collect();
            let read = match_statuses(&runs, &statuses);
            prop_assert_eq!(read.is_ok(), brute_force(&runs, &statuses));
            if let Err(mismatch) = read {
                // The requests before the mismatch must match a prefix of the items.
                let mut open: Vec<RequestRun> = runs[..=mismatch.item].to_vec();
                open[mismatch.item].requests = Comparison::read(">= 0", QuantityKind::Count).unwrap();
                let is_read = brute_force(&open, &statuses[..mismatch.at]);
                prop_assert!(is_read);
            }
        }
    }
}
