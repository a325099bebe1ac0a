//! Retains the headers and bodies of requests within a fixed memory budget.

use std::collections::BTreeMap;

use squall_record::{HttpExchange, HttpResult, Name, RequestRecord};

/// The budget of the successful requests, and that of the failed ones.
const SAMPLE_BYTES_MAX: usize = 4 << 20;

/// The memory that a string needs in addition to its text.
const STRING_OVERHEAD_BYTES: usize = 32;

/// Failed requests have their own budget, so that successful ones cannot displace them.
#[derive(Debug, Default)]
pub(super) struct ExchangeStore {
    ok: Sample,
    failed: Sample,
}

impl ExchangeStore {
    /// Adds the exchange of the completed request with this index.
    pub(super) fn add(
        &mut self,
        index: usize,
        request: &RequestRecord,
        mut exchange: HttpExchange,
    ) {
        let bytes = exchange.texts_mut().map(|text| text.len() + STRING_OVERHEAD_BYTES).sum();
        let key = (index, request.client.clone(), request.outcome);
        let sample = if request.is_ok() { &mut self.ok } else { &mut self.failed };
        sample.add(key, Entry { index, latency_us: request.latency_us, bytes, exchange });
    }

    /// Returns the retained exchanges by request index.
    pub(super) fn into_exchanges(self) -> BTreeMap<usize, HttpExchange> {
        let groups = self.ok.groups.into_values().chain(self.failed.groups.into_values());
        groups.flatten().map(|entry| (entry.index, entry.exchange)).collect()
    }
}

/// The first and the slowest request of each client and result, in each interval of `2^shift`
/// request indices. The interval starts at 1 and grows whenever the budget is exceeded.
#[derive(Debug, Default)]
struct Sample {
    groups: BTreeMap<GroupKey, Vec<Entry>>,
    shift: u32,
    bytes: usize,
}

/// The interval, client and result.
type GroupKey = (usize, Name, HttpResult);

#[derive(Debug)]
struct Entry {
    index: usize,
    latency_us: u64,
    bytes: usize,
    exchange: HttpExchange,
}

impl Sample {
    fn add(&mut self, key: GroupKey, entry: Entry) {
        self.insert(key, entry);
        while self.bytes > SAMPLE_BYTES_MAX {
            let is_one_interval = self.groups.last_key_value().is_none_or(|(key, _)| key.0 == 0);
            if is_one_interval {
                let removed = self.groups.pop_last().into_iter().flat_map(|(_, group)| group);
                self.bytes -= removed.map(|entry| entry.bytes).sum::<usize>();
                continue;
            }
            (self.shift, self.bytes) = (self.shift + 1, 0);
            for (key, group) in std::mem::take(&mut self.groups) {
                group.into_iter().for_each(|entry| self.insert(key.clone(), entry));
            }
        }
    }

    fn insert(&mut self, (_, client, result): GroupKey, entry: Entry) {
        let group = self.groups.entry((entry.index >> self.shift, client, result)).or_default();
        self.bytes += entry.bytes;
        group.push(entry);
        let first = group.iter().map(|entry| entry.index).min();
        let slowest = group.iter().max_by_key(|entry| (entry.latency_us, !entry.index));
        let retained = [first, slowest.map(|entry| entry.index)];
        let removed = group.extract_if(.., |entry| !retained.contains(&Some(entry.index)));
        self.bytes -= removed.map(|entry| entry.bytes).sum::<usize>();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Adds requests with the given statuses and latencies, and returns the retained indices.
    fn retained(body_bytes: usize, requests: impl Iterator<Item = (u16, u64)>) -> Vec<usize> {
        let mut store = ExchangeStore::default();
        for (index, (status, latency_us)) in requests.enumerate() {
            let request =
                RequestRecord::new("load".into(), 0, latency_us, HttpResult::Status(status));
            let mut exchange = HttpExchange::default();
            exchange.request.body = "x".repeat(body_bytes);
            store.add(index, &request, exchange);
        }
        store.into_exchanges().into_keys().collect()
    }

    #[test]
    fn all_exchanges_are_retained_within_the_budget() {
        assert_eq!(retained(500, (0..2000).map(|_| (200, 1))).len(), 2000);
    }

    #[test]
    fn failed_and_slow_requests_are_retained_beyond_the_budget() {
        let requests = (0..10_000).map(|index| match index {
            777 => (200, 900),
            5001..=5100 => (502, 1),
            _ => (200, 1),
        });
        let indices = retained(4096, requests);
        assert!((300..=100 + SAMPLE_BYTES_MAX / 4096).contains(&indices.len()));
        assert!((5001..=5100).chain([0, 777]).all(|index| indices.contains(&index)));
        assert!(indices.last() > Some(&9900), "the sample covers the whole run");
    }

    #[test]
    fn budget_holds_if_every_request_has_a_different_status() {
        let indices = retained(16 << 10, (400..1000).map(|status| (status, 1)));
        assert!((1..=SAMPLE_BYTES_MAX >> 14).contains(&indices.len()), "{}", indices.len());
    }
}
