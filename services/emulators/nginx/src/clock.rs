//! Wall-clock time in nginx's formats, always in UTC.

use std::fmt::Display;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use chrono::{DateTime, Utc};
use http::HeaderValue;
use squall_host::Mutex;

/// Returns the time since the Unix epoch on the host's (possibly skewed) clock, or zero before
/// 1970.
pub(crate) fn since_epoch() -> Duration {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default()
}

pub(crate) fn now_s() -> i64 {
    since_epoch().as_secs() as i64
}

fn now() -> DateTime<Utc> {
    (UNIX_EPOCH + since_epoch()).into()
}

/// Formats the current time as `$time_local`: `21/Nov/2026:01:37:20 +0000`.
pub(crate) fn local() -> impl Display {
    now().format("%d/%b/%Y:%H:%M:%S +0000")
}

/// Formats the current time as `$time_iso8601`: `2026-11-21T01:37:20+00:00`.
pub(crate) fn iso8601() -> impl Display {
    now().format("%Y-%m-%dT%H:%M:%S+00:00")
}

/// Formats the current time as `$msec`: seconds with millisecond precision.
pub(crate) fn msec() -> impl Display {
    now().format("%s%.3f")
}

fn http_date(epoch_s: u64) -> String {
    httpdate::fmt_http_date(UNIX_EPOCH + Duration::from_secs(epoch_s))
}

/// A cached `Date` header, regenerated once per second.
///
/// hyper's thread-local cache is not used, because it would leak one run's time into the next run
/// in the same process.
#[derive(Debug)]
pub(crate) struct DateHeader(Mutex<(u64, HeaderValue)>);

impl DateHeader {
    pub(crate) fn new() -> Self {
        Self(Mutex::new((u64::MAX, HeaderValue::from_static(""))))
    }

    pub(crate) fn get(&self) -> HeaderValue {
        let now_s = since_epoch().as_secs();
        let mut cached = self.0.lock();
        if cached.0 != now_s {
            let value = HeaderValue::from_str(&http_date(now_s));
            *cached = (now_s, value.expect("a date is visible ASCII"));
        }
        cached.1.clone()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn http_date_formats_epoch_seconds() {
        assert_eq!(http_date(0), "Thu, 01 Jan 1970 00:00:00 GMT");
        assert_eq!(http_date(951_827_696), "Tue, 29 Feb 2000 12:34:56 GMT");
        assert_eq!(http_date(1_795_225_040), "Sat, 21 Nov 2026 01:37:20 GMT");
        assert_eq!(http_date(4_102_444_799), "Thu, 31 Dec 2099 23:59:59 GMT");
    }
}
