//! State shared by the workload's tasks: etcd members, clock, output and counters.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU64, Ordering};

use squall_host::metrics::MetricCounter;
use squall_host::output::StandardOutput;
use squall_host::{Host, Mutex};
use squall_resilient::random::RandomGenerator;
use tokio::sync::Notify;
use tokio::time::Instant;

use crate::config::Config;
use crate::line::{LogLine, OperationRecord, RangedKey};
use crate::member::{CallFailure, EtcdMember};

/// Prefix of all workload keys. Omitted in the log.
pub(crate) const PREFIX: &str = "/witness/";

pub(crate) struct EtcdWorkload {
    pub(crate) config: Config,
    pub(crate) members: Vec<EtcdMember>,
    /// Unique id of this process, used as the prefix of the values it writes.
    pub(crate) run: String,
    out: StandardOutput,
    began: Instant,
    values: AtomicU64,
    latest: Mutex<BTreeMap<String, i64>>,
    seen: AtomicI64,
    watch_advanced: Notify,
    pub(crate) counts: Counts,
}

/// Operation counts by outcome, and whether the workload has finished.
#[derive(Default)]
pub(crate) struct Counts {
    pub(crate) done: MetricCounter,
    pub(crate) refused: MetricCounter,
    pub(crate) unknown: MetricCounter,
    pub(crate) skipped: MetricCounter,
    pub(crate) finished: AtomicBool,
}

impl EtcdWorkload {
    pub(crate) async fn new(config: Config, host: &Host) -> Result<Self, etcd_client::Error> {
        let began = Instant::now();
        let mut members = Vec::new();
        for endpoint in &config.endpoints {
            members.push(EtcdMember::new(&host.net, endpoint, config.call_timeout).await?);
        }
        Ok(Self {
            config,
            members,
            run: format!("{:08x}", RandomGenerator::from_os().bits() >> 32),
            out: host.out.clone(),
            began,
            values: AtomicU64::new(0),
            latest: Mutex::default(),
            seen: AtomicI64::new(0),
            watch_advanced: Notify::new(),
            counts: Counts::default(),
        })
    }

    /// Returns microseconds since process start.
    pub(crate) fn now_us(&self) -> u64 {
        u64::try_from(self.began.elapsed().as_micros()).unwrap_or(u64::MAX)
    }

    /// Returns a unique value to write.
    pub(crate) fn new_value(&self) -> String {
        let n = self.values.fetch_add(1, Ordering::Relaxed);
        format!("{}-{n}", self.run)
    }

    pub(crate) fn random_member(&self, random: &mut RandomGenerator) -> &EtcdMember {
        &self.members[below(random, self.members.len())]
    }

    /// Logs an operation that just completed with the result `answer`.
    pub(crate) fn log_operation(
        &self,
        mut line: OperationRecord,
        member: &EtcdMember,
        began_us: u64,
        answer: Result<(), CallFailure>,
    ) {
        let ok = match answer {
            Ok(()) => Some(true),
            Err(failure) => {
                line.error = Some(truncate_message(&failure.to_string()));
                failure.ok()
            }
        };
        self.write(&line, Some(member), began_us, ok);
    }

    /// Logs a record that is not associated with a member.
    pub(crate) fn log_record(&self, line: &OperationRecord, began_us: u64, ok: bool) {
        self.write(line, None, began_us, Some(ok));
    }

    pub(crate) fn log_message(&self, text: &str) {
        self.out.line(&format!("witness: {}", truncate_message(text)));
    }

    fn write(
        &self,
        line: &OperationRecord,
        member: Option<&EtcdMember>,
        began_us: u64,
        ok: Option<bool>,
    ) {
        let count = match ok {
            Some(true) => &self.counts.done,
            Some(false) => &self.counts.refused,
            None => &self.counts.unknown,
        };
        count.add();
        let full = LogLine {
            witness: 1,
            line,
            ok,
            member: member.map(|member| &*member.name),
            began_us,
            ended_us: self.now_us(),
        };
        match serde_json::to_string(&full) {
            Ok(text) => self.out.line(&text),
            Err(error) => panic!("cannot serialize a log line: {error}"),
        }
    }

    /// Returns the last known modification revision of a key, or 0 if it is absent.
    pub(crate) fn latest(&self, key: &str) -> i64 {
        self.latest.lock().get(key).copied().unwrap_or(0)
    }

    pub(crate) fn record_revision(&self, key: &str, modified: i64) {
        let mut known = self.latest.lock();
        let latest = known.entry(key.to_owned()).or_default();
        *latest = modified.max(*latest);
    }

    /// Records that the watch has delivered all events up to `revision`.
    pub(crate) fn advance_watch(&self, revision: i64) {
        self.seen.fetch_max(revision, Ordering::Relaxed);
        self.watch_advanced.notify_waiters();
    }

    /// Returns the revision up to which the watch has delivered all events.
    pub(crate) fn seen(&self) -> i64 {
        self.seen.load(Ordering::Relaxed)
    }

    /// Waits until the watch has reached `revision`.
    pub(crate) async fn until_seen(&self, revision: i64) {
        loop {
            let saw = self.watch_advanced.notified();
            tokio::pin!(saw);
            saw.as_mut().enable();
            if self.seen() >= revision {
                return;
            }
            saw.await;
        }
    }
}

/// Returns a uniform random number in `0..limit`.
pub(crate) fn below(random: &mut RandomGenerator, limit: usize) -> usize {
    // The modulo bias is negligible.
    (random.bits() % limit.max(1) as u64) as usize
}

/// Returns `key` with [`PREFIX`] prepended.
pub(crate) fn full_key(key: &str) -> String {
    format!("{PREFIX}{key}")
}

/// Converts a key, value or error to text and strips [`PREFIX`].
pub(crate) fn strip_key_prefix(bytes: &[u8]) -> String {
    let text = String::from_utf8_lossy(bytes);
    text.strip_prefix(PREFIX).unwrap_or(&text).to_owned()
}

pub(crate) fn pairs(kvs: &[etcd_client::KeyValue]) -> Vec<RangedKey> {
    let pair = |kv: &etcd_client::KeyValue| {
        (strip_key_prefix(kv.key()), strip_key_prefix(kv.value()), kv.mod_revision(), kv.version())
    };
    kvs.iter().map(pair).collect()
}

fn truncate_message(text: &str) -> String {
    text[..text.floor_char_boundary(100)].to_owned()
}
