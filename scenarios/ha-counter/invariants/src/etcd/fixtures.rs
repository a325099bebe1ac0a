//! Builds `etcd-workload` log lines for tests. Times are in whole seconds.

use squall_record::{Line, RunRecord};

/// The `ok` field of a log line, and its operation-specific JSON fields.
pub(crate) type LineFields = (Option<bool>, String);

pub(crate) struct EtcdLogBuilder {
    lines: Vec<Line>,
    base_s: u64,
}

impl EtcdLogBuilder {
    pub(crate) fn new() -> Self {
        Self { lines: Vec::new(), base_s: 0 }
    }

    /// Attributes the following lines to a process that started at `at_s`.
    pub(crate) fn restart(&mut self, at_s: u64) -> &mut Self {
        self.base_s = at_s;
        self
    }

    pub(crate) fn start(
        &mut self,
        run: &str,
        revision: i64,
        kvs: &[(&str, &str, i64, i64)],
    ) -> &mut Self {
        let kvs = serde_json::to_string(kvs).unwrap();
        let start = format!(r#""op":"start","run":"{run}","kvs":{kvs},"revision":{revision}"#);
        self.add(0, 0, (Some(true), start))
    }

    pub(crate) fn add(&mut self, from_s: u64, to_s: u64, (ok, rest): LineFields) -> &mut Self {
        let ok = ok.map_or("null".to_owned(), |ok| ok.to_string());
        let (from_us, to_us) = (from_s * 1_000_000, to_s * 1_000_000);
        let text = format!(
            r#"{{"witness":1,{rest},"ok":{ok},"member":"etcd0","began_us":{from_us},"ended_us":{to_us}}}"#
        );
        self.lines.push(Line {
            at_us: self.base_s * 1_000_000 + to_us,
            host: "witness".into(),
            text,
        });
        self
    }

    pub(crate) fn record(&self) -> RunRecord {
        let mut record = squall_check::fixtures::record(Vec::new());
        record.log.lines = self.lines.clone();
        record
    }
}

pub(crate) fn put(key: &str, value: &str, revision: i64) -> LineFields {
    let rest = format!(r#""op":"put","key":"{key}","value":"{value}","revision":{revision}"#);
    (Some(true), rest)
}

/// Returns an indeterminate (`None`) or failed (`Some(false)`) write.
pub(crate) fn failed(key: &str, value: &str, ok: Option<bool>) -> LineFields {
    let rest = format!(r#""op":"put","key":"{key}","value":"{value}","error":"by hand""#);
    (ok, rest)
}

pub(crate) fn get(key: &str, value: &str, modified: i64, revision: i64) -> LineFields {
    let rest = format!(
        r#""op":"get","key":"{key}","value":"{value}","mod":{modified},"revision":{revision}"#
    );
    (Some(true), rest)
}

pub(crate) fn serializable((ok, rest): LineFields) -> LineFields {
    (ok, format!(r#"{rest},"serializable":true"#))
}

pub(crate) fn absent(key: &str, revision: i64) -> LineFields {
    let rest = format!(r#""op":"get","key":"{key}","mod":0,"revision":{revision}"#);
    (Some(true), rest)
}

/// Returns a compare-and-set whose comparison failed.
pub(crate) fn lost_cas(key: &str, if_mod: i64, found: (&str, i64), revision: i64) -> LineFields {
    let (value, modified) = found;
    let rest = format!(
        r#""op":"cas","key":"{key}","value":"aa-x","if_mod":{if_mod},"applied":false,"found":"{value}","mod":{modified},"revision":{revision}"#
    );
    (Some(true), rest)
}

pub(crate) fn won_cas(key: &str, value: &str, if_mod: i64, revision: i64) -> LineFields {
    let rest = format!(
        r#""op":"cas","key":"{key}","value":"{value}","if_mod":{if_mod},"applied":true,"revision":{revision}"#
    );
    (Some(true), rest)
}

pub(crate) fn watch(from: i64) -> LineFields {
    (Some(true), format!(r#""op":"watch","from":{from}"#))
}

pub(crate) fn canceled() -> LineFields {
    (Some(false), r#""op":"canceled","revision":9"#.to_owned())
}

pub(crate) fn event(key: &str, value: &str, modified: i64, version: i64) -> LineFields {
    let rest = format!(
        r#""op":"event","key":"{key}","value":"{value}","mod":{modified},"version":{version}"#
    );
    (Some(true), rest)
}

pub(crate) fn gone(key: &str, modified: i64) -> LineFields {
    let rest = format!(r#""op":"event","key":"{key}","mod":{modified},"version":0,"delete":true"#);
    (Some(true), rest)
}

pub(crate) fn grant(lease: i64, ttl_s: i64) -> LineFields {
    let rest = format!(r#""op":"grant","lease":{lease},"ttl_s":{ttl_s}"#);
    (Some(true), rest)
}

pub(crate) fn attach(key: &str, value: &str, revision: i64, lease: i64) -> LineFields {
    let (ok, rest) = put(key, value, revision);
    (ok, format!(r#"{rest},"lease":{lease}"#))
}

pub(crate) fn keep_alive(lease: i64, ok: Option<bool>) -> LineFields {
    (ok, format!(r#""op":"keepalive","lease":{lease}"#))
}

pub(crate) fn finally(kvs: &[(&str, &str, i64, i64)], revision: i64) -> LineFields {
    let kvs = serde_json::to_string(kvs).unwrap();
    let rest = format!(r#""op":"final","kvs":{kvs},"revision":{revision}"#);
    (Some(true), rest)
}

pub(crate) fn end(ok: bool) -> LineFields {
    (Some(ok), r#""op":"end""#.to_owned())
}
