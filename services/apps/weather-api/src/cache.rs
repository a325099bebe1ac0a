//! A cache of past responses, served when no database is available. Bounded by entry count, bytes
//! and age.
//!
//! Out of scope: serving from the cache while a database is available, and timer-based eviction.

use std::collections::BTreeMap;
use std::time::Duration;

use axum::body::Bytes;
use squall_host::Mutex;
use tokio::time::Instant;

use crate::request::WeatherQuery;

pub(crate) struct ResponseCache {
    entries_max: usize,
    bytes_max: usize,
    age_max: Duration,
    state: Mutex<CacheState>,
}

#[derive(Default)]
struct CacheState {
    entries: BTreeMap<WeatherQuery, Entry>,
    /// The cache keys in insertion order.
    order: BTreeMap<u64, WeatherQuery>,
    next: u64,
    bytes: usize,
}

struct Entry {
    nth: u64,
    at: Instant,
    body: Bytes,
}

impl ResponseCache {
    pub(crate) fn new(entries_max: usize, bytes_max: usize, age_max: Duration) -> Self {
        Self { entries_max, bytes_max, age_max, state: Mutex::default() }
    }

    /// Caches a response, evicting the oldest entries if necessary.
    pub(crate) fn insert(&self, read: &WeatherQuery, body: &Bytes) {
        let mut kept = self.state.lock();
        kept.remove(read);
        if body.len() > self.bytes_max || self.entries_max == 0 {
            return;
        }
        while kept.entries.len() >= self.entries_max || kept.bytes + body.len() > self.bytes_max {
            let Some((_, oldest)) = kept.order.pop_first() else {
                break;
            };
            kept.remove(&oldest);
        }
        let nth = kept.next;
        kept.next += 1;
        kept.bytes += body.len();
        kept.order.insert(nth, read.clone());
        let entry = Entry { nth, at: Instant::now(), body: body.clone() };
        kept.entries.insert(read.clone(), entry);
    }

    /// Removes a response that is known to be outdated.
    pub(crate) fn invalidate(&self, read: &WeatherQuery) {
        let mut kept = self.state.lock();
        kept.remove(read);
    }

    /// Returns a cached response and its age, unless it has expired.
    pub(crate) fn get(&self, read: &WeatherQuery) -> Option<(Bytes, Duration)> {
        let kept = self.state.lock();
        let entry = kept.entries.get(read)?;
        let age = entry.at.elapsed();
        (age <= self.age_max).then(|| (entry.body.clone(), age))
    }

    /// Returns the number of entries and their total size in bytes.
    pub(crate) fn stats(&self) -> (usize, usize) {
        let kept = self.state.lock();
        (kept.entries.len(), kept.bytes)
    }
}

impl CacheState {
    fn remove(&mut self, read: &WeatherQuery) {
        if let Some(entry) = self.entries.remove(read) {
            self.order.remove(&entry.nth);
            self.bytes -= entry.body.len();
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use tokio::time::advance;

    use super::*;

    const AGE_MAX: Duration = Duration::from_secs(10);

    fn body(text: &'static str) -> Bytes {
        Bytes::from_static(text.as_bytes())
    }

    #[tokio::test(start_paused = true)]
    async fn expired_entries_are_not_returned() {
        let cache = ResponseCache::new(2, 100, AGE_MAX);
        cache.insert(&WeatherQuery::City(1), &body("one"));
        advance(AGE_MAX).await;
        assert_eq!(cache.get(&WeatherQuery::City(1)), Some((body("one"), AGE_MAX)));
        advance(Duration::from_millis(1)).await;
        assert_eq!(cache.get(&WeatherQuery::City(1)), None);
        cache.insert(&WeatherQuery::City(1), &body("new"));
        assert_eq!(cache.get(&WeatherQuery::City(1)), Some((body("new"), Duration::ZERO)));
        cache.invalidate(&WeatherQuery::City(1));
        assert_eq!((cache.get(&WeatherQuery::City(1)), cache.stats()), (None, (0, 0)));
    }

    #[tokio::test(start_paused = true)]
    async fn full_cache_evicts_oldest_entries() {
        let cache = ResponseCache::new(2, 10, AGE_MAX);
        for id in [1, 2, 1, 3] {
            cache.insert(&WeatherQuery::City(id), &body("four"));
        }
        let has = |id| cache.get(&WeatherQuery::City(id)).is_some();
        assert_eq!((has(1), has(2), has(3)), (true, false, true));
        cache.insert(&WeatherQuery::Forecast(1), &body("seven77"));
        assert_eq!(cache.stats(), (1, 7));
        cache.insert(&WeatherQuery::Forecast(1), &body("more than ten"));
        assert_eq!((has(1), has(3), cache.stats()), (false, false, (0, 0)));
    }
}
