//! The longest outage of a phase.
//!
//! An outage of a client lasts from the first request that it has pending after a successful
//! response until its next successful response. Clients are independent, so that readers do not
//! hide an outage of the writers. Idle time after a successful response is not an outage.

use std::collections::BTreeMap;

use squall_record::RequestRecord;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Outage<'a> {
    pub(super) client: &'a str,
    pub(super) duration_us: u64,
}

/// Returns the longest outage of any client in a phase, or `None` if no request was pending in it.
///
/// `counted` are the requests of the phase, and `earlier` those that were sent before it. An outage begins
/// no earlier than the phase. If no request of the phase ends it, it lasts until the end of the phase.
pub(super) fn longest<'a>(
    from_us: u64,
    to_us: u64,
    counted: &[&'a RequestRecord],
    earlier: impl Iterator<Item = &'a RequestRecord>,
) -> Option<Outage<'a>> {
    let mut by_client: BTreeMap<&str, Vec<&RequestRecord>> = BTreeMap::new();
    for request in earlier.chain(counted.iter().copied()) {
        by_client.entry(request.client.as_str()).or_default().push(request);
    }

    let outages = by_client.into_iter().filter_map(|(client, requests)| {
        // A client that sends nothing in the phase has an outage only while a request is pending.
        let last_us = requests.iter().map(|it| it.ended_us()).max()?;
        let has_sent = counted.iter().any(|it| it.client.as_str() == client);
        let to_us = if has_sent { to_us } else { to_us.min(last_us) };
        let duration_us = longest_of_client_us(from_us, to_us, requests);
        (has_sent || last_us > from_us).then_some(Outage { client, duration_us })
    });
    outages.max_by_key(|outage| outage.duration_us)
}

fn longest_of_client_us(from_us: u64, to_us: u64, mut requests: Vec<&RequestRecord>) -> u64 {
    requests.sort_by_key(|request| request.ended_us());

    // The outages are visited from last to first. `first_sent_us` is the earliest send time of
    // the requests that end after the current one.
    let mut longest_us = 0;
    let mut end_us = to_us;
    let mut first_sent_us = u64::MAX;
    for request in requests.iter().rev() {
        if request.is_ok() {
            let start_us = first_sent_us.max(request.ended_us()).max(from_us);
            longest_us = longest_us.max(end_us.saturating_sub(start_us));
            let is_earlier = request.sent_us < from_us;
            end_us = if is_earlier { request.ended_us().min(to_us) } else { request.ended_us() };
        }
        first_sent_us = first_sent_us.min(request.sent_us);
    }

    longest_us.max(end_us.saturating_sub(first_sent_us.max(from_us)))
}

#[cfg(test)]
mod tests {
    use squall_record::HttpResult;

    use super::*;

    /// Returns the longest outage between 100 and 200 µs. A request is its client, send time,
    /// latency and status.
    fn outage(requests: &[(&str, u64, u64, u16)]) -> Option<(String, u64)> {
        let all = Vec::from_iter(requests.iter().map(|&(client, sent_us, latency_us, status)| {
            RequestRecord::new(client.into(), sent_us, latency_us, HttpResult::Status(status))
        }));
        let counted = Vec::from_iter(all.iter().filter(|request| request.sent_us >= 100));
        longest(100, 200, &counted, all.iter().filter(|request| request.sent_us < 100))
            .map(|it| (it.client.to_owned(), it.duration_us))
    }

    #[test]
    fn readers_do_not_hide_an_outage_of_the_writers() {
        let mut requests = Vec::from_iter((100..200).map(|sent_us| ("reads", sent_us, 1, 200)));
        requests.extend([
            ("writes", 110, 1, 500),
            ("writes", 140, 1, 500),
            ("writes", 170, 2, 200),
        ]);
        assert_eq!(outage(&requests), Some(("writes".into(), 62)));
    }

    #[test]
    fn idle_time_is_not_an_outage() {
        assert_eq!(outage(&[("a", 130, 1, 200), ("a", 160, 3, 200)]), Some(("a".into(), 3)));
        assert_eq!(outage(&[("a", 50, 1, 500)]), None);
    }

    #[test]
    fn outage_without_a_later_success_lasts_until_the_end_of_the_phase() {
        assert_eq!(outage(&[("a", 100, 1, 200), ("a", 120, 1, 500)]), Some(("a".into(), 80)));
    }

    #[test]
    fn success_of_a_concurrent_request_ends_an_outage() {
        assert_eq!(outage(&[("a", 100, 50, 200), ("a", 110, 10, 200)]), Some(("a".into(), 30)));
    }

    #[test]
    fn request_of_an_earlier_phase_counts_while_it_is_pending() {
        assert_eq!(outage(&[("a", 90, 200, 504), ("b", 100, 1, 200)]), Some(("a".into(), 100)));
        assert_eq!(outage(&[("a", 90, 200, 200)]), Some(("a".into(), 100)));
        assert_eq!(outage(&[("a", 90, 15, 504), ("b", 100, 1, 200)]), Some(("a".into(), 5)));
    }

    #[test]
    fn outage_of_an_earlier_phase_continues() {
        assert_eq!(outage(&[("a", 90, 1, 500), ("a", 190, 1, 500)]), Some(("a".into(), 100)));
        assert_eq!(
            outage(&[("a", 10, 1, 500), ("a", 90, 1, 200), ("a", 190, 1, 500)]),
            Some(("a".into(), 10))
        );
    }
}
