//! Requests in completion order, for recent counts per server and per second.

use std::collections::{BTreeMap, BTreeSet};

use squall_record::{Name, RequestRecord};

use super::frame::{ResponseCounts, SECONDS, ServedRate};

const SECOND_US: u64 = 1_000_000;

#[derive(Debug)]
pub(super) struct RequestTimeline<'a> {
    samples: &'a [RequestRecord],
    ended: Vec<&'a RequestRecord>,
    /// Completed requests in each second of the run.
    seconds: Vec<ResponseCounts>,
    pub(super) backends: Servers<'a>,
    pub(super) databases: Servers<'a>,
}

/// An accessor for a request's backend or database field, and all values of that field.
#[derive(Debug)]
pub(super) struct Servers<'a>(fn(&RequestRecord) -> Option<&Name>, BTreeSet<&'a Name>);

impl<'a> RequestTimeline<'a> {
    pub(super) fn new(samples: &'a [RequestRecord]) -> Self {
        let mut ended: Vec<&RequestRecord> = samples.iter().collect();
        ended.sort_by_key(|sample| sample.ended_us());
        let mut seconds: Vec<ResponseCounts> = Vec::new();
        for sample in &ended {
            let second = (sample.ended_us() / SECOND_US) as usize;
            seconds.resize(seconds.len().max(second + 1), ResponseCounts::default());
            seconds[second].add(sample.is_ok());
        }
        let servers = |of: fn(&RequestRecord) -> Option<&Name>| {
            Servers(of, samples.iter().filter_map(of).collect())
        };
        Self {
            samples,
            seconds,
            backends: servers(|sample| sample.backend.as_ref()),
            databases: servers(|sample| sample.database.as_ref()),
            ended,
        }
    }

    /// Returns recent response counts per server. Includes servers that responded recently, and
    /// those that exist now and respond at any time in the run.
    pub(super) fn served(
        &self,
        Servers(of, names): &Servers<'a>,
        at_us: u64,
        is_there: impl Fn(&Name) -> bool,
    ) -> Vec<ServedRate<'a>> {
        let mut counts: BTreeMap<&Name, (u64, u64)> = BTreeMap::new();
        let lately = self.ended_within(at_us, 10 * SECOND_US).iter();
        for sample in lately.filter(|sample| sample.is_ok()) {
            let Some(name) = of(sample) else { continue };
            let (second, ten_seconds) = counts.entry(name).or_default();
            *second += u64::from(sample.ended_us() + SECOND_US > at_us);
            *ten_seconds += 1;
        }
        let served = names.iter().filter_map(|name| {
            let counts = counts.get(name).copied();
            let (second, ten_seconds) = counts.or_else(|| is_there(name).then_some((0, 0)))?;
            Some(ServedRate { name, second, ten_seconds })
        });
        served.collect()
    }

    /// Returns the completed requests in each recent second. The last second is incomplete.
    pub(super) fn responses(&self, at_us: u64) -> Vec<ResponseCounts> {
        let now = (at_us / SECOND_US) as usize;
        let first = (now + 1).saturating_sub(SECONDS);
        let before = (first..now).map(|second| self.seconds.get(second).copied());
        let mut last = ResponseCounts::default();
        for sample in self.ended_within(at_us, at_us % SECOND_US + 1) {
            last.add(sample.is_ok());
        }
        let answers = before.map(Option::unwrap_or_default);
        answers.chain([last]).collect()
    }

    /// Returns the number of requests in flight and the age of the oldest.
    pub(super) fn waiting(&self, at_us: u64) -> (u64, u64) {
        let sent = self.samples.partition_point(|s| s.sent_us <= at_us);
        let ended = self.ended.partition_point(|s| s.ended_us() <= at_us);
        let waiting = sent.saturating_sub(ended);
        let sent = self.samples[..sent].iter().rev();
        let on_its_way = sent.filter(|sample| sample.ended_us() > at_us);
        let oldest = on_its_way.take(waiting).last();
        let longest = oldest.map_or(0, |sample| at_us - sample.sent_us);
        (waiting as u64, longest)
    }

    /// Returns the requests that completed in the `span_us` up to and including `at_us`.
    fn ended_within(&self, at_us: u64, span_us: u64) -> &[&'a RequestRecord] {
        let until = |us: u64| self.ended.partition_point(|s| s.ended_us() <= us);
        let start = at_us.checked_sub(span_us).map_or(0, until);
        &self.ended[start..until(at_us)]
    }
}
