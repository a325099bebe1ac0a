//! The summary that is printed to stderr.

use std::collections::BTreeMap;
use std::io;
use std::process::ExitCode;
use std::time::Duration;

#[derive(Debug, Default)]
pub(super) struct RequestTally {
    requests: u64,
    ok: u64,
    statuses: BTreeMap<String, u64>,
    backends: BTreeMap<String, u64>,
    databases: BTreeMap<String, u64>,
    longest: Duration,
    /// Number of proxy log records skipped because they predated the current request.
    pub(super) stale: u64,
}

impl RequestTally {
    pub(super) fn count(
        &mut self,
        status: &str,
        backend: Option<&str>,
        database: Option<&str>,
        took: Duration,
        ok: bool,
    ) {
        self.requests += 1;
        self.ok += u64::from(ok);
        for (counts, key) in [
            (&mut self.statuses, status),
            (&mut self.backends, backend.unwrap_or("unknown")),
            (&mut self.databases, database.unwrap_or("unknown")),
        ] {
            *counts.entry(key.to_owned()).or_default() += 1;
        }
        self.longest = self.longest.max(took);
    }

    /// Prints the summary. The exit status is 0 if every request succeeded.
    pub(super) fn report(&self) -> io::Result<ExitCode> {
        if self.requests == 0 {
            return Err(io::Error::other("no requests were sent"));
        }
        let failed = self.requests - self.ok;
        eprintln!(
            "{} requests, {} ok, {failed} failed; max latency {:.3} s",
            self.requests,
            self.ok,
            self.longest.as_secs_f64()
        );
        for (what, counts) in [
            ("status  ", &self.statuses),
            ("backend ", &self.backends),
            ("database", &self.databases),
        ] {
            let each = counts.iter().map(|(key, count)| format!("{key}: {count}"));
            eprintln!("  {what}  {}", each.collect::<Vec<_>>().join("   "));
        }
        if self.stale > 0 {
            eprintln!(
                "note: {} proxy log records predated their request and were ignored; if all did, the \
                 proxy's clock is behind the local machine's",
                self.stale
            );
        }
        Ok(ExitCode::from(u8::from(failed > 0)))
    }
}
