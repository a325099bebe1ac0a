//! The summary that `squall load` prints to stderr.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::exit::{CommandExit, print_stderr};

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

    /// Prints the summary. Returns `Passed` if every request succeeded.
    pub(super) fn end(&self) -> CommandExit {
        let failed = self.requests - self.ok;
        print_stderr(format_args!(
            "{} requests, {} ok, {failed} failed; max latency {:.3} s",
            self.requests,
            self.ok,
            self.longest.as_secs_f64()
        ));
        for (what, counts) in [
            ("status  ", &self.statuses),
            ("backend ", &self.backends),
            ("database", &self.databases),
        ] {
            let each = counts.iter().map(|(key, count)| format!("{key}: {count}"));
            let each = each.collect::<Vec<_>>().join("   ");
            if !each.is_empty() {
                print_stderr(format_args!("  {what}  {each}"));
            }
        }
        if self.stale > 0 {
            print_stderr(format_args!(
                "note: {} proxy log records predated their request and were ignored; if all did, the \
                 proxy's clock is behind the local machine's",
                self.stale
            ));
        }
        match (self.requests, failed) {
            (0, _) => CommandExit::Inconclusive,
            (_, 0) => CommandExit::Passed,
            _ => CommandExit::Failed,
        }
    }
}
