//! Writes the verified requests as scenario text.

use std::collections::BTreeSet;
use std::fmt::Write as _;

use serde_json::{Map, Value, json};
use squall_record::UncheckedRequest;

use crate::DerivedWorkload;
use crate::access::ApiAccess;
use crate::collection::VerifiedCollection;
use crate::names::is_in;
use crate::probe::digits_range;
use crate::read_back::{MarkerPath, Paging, ReadBack};
use crate::status::{FinalStatus, item_path};
use crate::step::RequestStep;

/// The pause between two writes, if there is one collection.
const THINK_TIME_MS: usize = 500;

/// The time that a write may take to appear in reads, in addition to twice the measured lag.
const LAG_S: u64 = 10;

/// A request to a host that loses power gets no response. It must end before the recovery does.
const TIMEOUT_S: u64 = 10;

/// The time after which a rate limit is assumed to allow requests again.
const RATE_LIMIT_S: u64 = 61;

/// What a workload was derived from.
pub(crate) struct WorkloadSource<'a> {
    pub(crate) name: &'a str,
    pub(crate) origin: &'a str,
    /// Whether the source guarantees that an error has a status of 400 or above.
    pub(crate) is_strict: bool,
}

pub(crate) fn workload(
    source: &WorkloadSource<'_>,
    access: &ApiAccess,
    collections: &[VerifiedCollection],
    is_rate_limited: bool,
    details: Vec<String>,
    unchecked: Vec<UncheckedRequest>,
) -> DerivedWorkload {
    let mut workload = DerivedWorkload { unchecked, ..DerivedWorkload::default() };
    let writer = ClientWriter { source, access };
    if let Some(read) =
        access.protected_read.as_ref().filter(|_| !access.is_exclusive || collections.is_empty())
    {
        let clients =
            if access.registers { &mut workload.write_clients } else { &mut workload.read_clients };
        // It logs in again after a 401 or 403, which is not an outage.
        *clients += &writer.client(
            "user",
            "think_time: 1s",
            "401, 403, 429",
            &access.login,
            &step(read, json!({})),
        );
    }

    let pause_s = |lag_s: u64| if is_rate_limited { lag_s.max(RATE_LIMIT_S) } else { lag_s };
    for collection in collections {
        let slowdown = if collection.is_slow { 10 } else { collections.len() };
        let pause_s = pause_s(collection.lag.as_secs() + 1);
        let name = &collection.name;
        let is_concurrent = !is_rate_limited && !collection.is_slow;
        workload.write_clients +=
            &writer.collection(collection, THINK_TIME_MS * slowdown, pause_s, is_concurrent);
        workload.concurrent_writers.extend(is_concurrent.then(|| format!("concurrent-{name}")));
        workload.collections.push((collection.write.name(), collection.read_back.step.name()));
        workload.writers.extend((!collection.is_slow).then(|| format!("write-{name}")));
        workload.invariants += &invariant(collection, is_concurrent);
        workload.notes.push(note(collection));
        workload.unchecked.extend(unchecked_duplicates(collection));
    }

    workload.notes.extend(details);
    let source = source.name;
    let summary = match collections.len() {
        0 => format!(
            "no write in {source} could be verified, so lost and duplicated writes are not checked"
        ),
        _ => format!("the writes were derived from {source}"),
    };
    workload
        .notes
        .push(format!("{summary}; to change that, edit the scenario that `squall init` writes"));
    workload
}

struct ClientWriter<'a> {
    source: &'a WorkloadSource<'a>,
    access: &'a ApiAccess,
}

impl ClientWriter<'_> {
    /// Returns the client that writes to a collection, and those that read it back.
    fn collection(
        &self,
        collection: &VerifiedCollection,
        think_time_ms: usize,
        pause_s: u64,
        is_concurrent: bool,
    ) -> String {
        let VerifiedCollection { name, login, write, read_back, .. } = collection;
        let mut add = json!({"operation": {"f": "add", "value": read_back.marker}});
        if let Some(text) = &collection.confirmation {
            add["operation"]["confirmed_by"] = json!(text);
        }
        if let Paging::ById(variable, source) = &read_back.paging {
            add["capture"] = source.to_json(variable);
            add["capture"]["collect"] = json!(true);
        }

        // Random values can violate a unique constraint, to which some servers respond with 500.
        let ignored =
            if write.body.to_string().contains("${digits") { "400-500" } else { "400-499" };
        // Some servers respond with 400 or 404 to an error that follows the commit.
        let no_effect = "no_effect: [429]";
        let keys = format!("think_time: {think_time_ms}ms\n    retries: 1\n    {no_effect}");
        let mut text =
            self.client(&format!("write-{name}"), &keys, ignored, login, &step(write, add.clone()));

        if is_concurrent {
            // One login gives all users the same account and parent item.
            let keys = "idle: true\n    users: 4\n    share_login: true\n    think_time: 1ms";
            let keys = format!("{keys}\n    retries: 1\n    {no_effect}");
            let flow = step(write, add.clone());
            text += &self.client(&format!("concurrent-{name}"), &keys, ignored, login, &flow);
        }

        // A reader adds an item first, because its read may need the variables of that write.
        let statuses = if self.source.is_strict { Some((200, 599)) } else { write.statuses };
        let tolerant = RequestStep { statuses, ..write.clone() };
        let keys = format!("idle: true\n    think_time: 1s\n    {no_effect}");
        let reader = |prefix: &str, value: Value| {
            let mut read = json!({"operation": {"f": "read", "value": value}});
            if let Some(paginate) = read_back.paging.to_json() {
                read["paginate"] = paginate;
            }
            let add = step(&tolerant, add.clone());
            let read = step(&read_back.step, read);
            let flow = format!("{add}      - think: {pause_s}s\n{read}");
            self.client(&format!("{prefix}-{name}"), &keys, ignored, login, &flow)
        };
        text += &reader("read", read_back.path.to_json());
        if let Some(path) = item_path(read_back).filter(|_| collection.status.is_some()) {
            text += &reader("status", json!(path.to_string()));
        }
        text
    }

    /// `ignored` lists the statuses for `ignore_status`.
    fn client(
        &self,
        name: &str,
        keys: &str,
        ignored: &str,
        login: &[RequestStep],
        flow: &str,
    ) -> String {
        let conflict =
            self.access.conflict_status.map(|status| format!(", {status}")).unwrap_or_default();
        let mut steps = String::new();
        if !login.is_empty() {
            steps += "    login:\n";
            steps.extend(login.iter().map(|one| step(one, json!({}))));
        }
        steps += &format!("    flow:\n{flow}");
        let mut text = format!(
            "  - name: {name}\n    base_url: {}\n    {keys}\n    timeout: {TIMEOUT_S}s\n    ignore_status: [{ignored}{conflict}]\n",
            yaml(&json!(self.source.origin))
        );
        if !self.source.is_strict {
            text += "    strict: false\n";
        }
        let names = steps.split("${").skip(1).filter_map(|rest| Some(rest.split_once('}')?.0));
        let ranges = BTreeSet::from_iter(names).into_iter().filter_map(|name| {
            digits_range(name).map(|(min, max)| (name.to_owned(), json!(format!("{min}..{max}"))))
        });
        let ranges: Map<String, Value> = ranges.collect();
        if !ranges.is_empty() {
            text += &format!("    generate: {}\n", yaml(&ranges.into()));
        }
        text + &steps
    }
}

fn lag_s(collection: &VerifiedCollection) -> u64 {
    LAG_S + 2 * collection.lag.as_secs()
}

fn invariant(collection: &VerifiedCollection, is_concurrent: bool) -> String {
    let name = &collection.name;
    let concurrent = if is_concurrent { format!(", concurrent-{name}") } else { String::new() };
    // Status 202 does not specify when a write is applied. Queues commonly deliver a job again after
    // up to an hour. A run waits that long only if an item is missing.
    let lag =
        if collection.is_queued { "70m".to_owned() } else { format!("{}s", lag_s(collection)) };
    let mut text = format!(
        "  - set:
      of: [write-{name}, read-{name}{concurrent}]
      lag: {lag}
      allow_preexisting: true
      allow_truncated_reads: true
"
    );
    // The page of one item may repeat its marker, in a message for example.
    let ReadBack { has_marked_items, paging, path, .. } = &collection.read_back;
    if *has_marked_items || matches!((paging, path), (Paging::ById(..), MarkerPath::Pattern(..))) {
        text += "      allow_duplicates: true\n";
    } else if !collection.is_idempotent {
        text += "      allow_retry_duplicates: true\n";
    }
    if let Some(FinalStatus { field, value }) = &collection.status {
        let mut keys = json!({"id": path.key(), "field": field, "value": value});
        keys["of"] = json!([format!("write-{name}"), format!("status-{name}")]);
        if collection.is_queued {
            keys["within"] = json!(lag);
        }
        text += &format!("  - finishes: {}\n", yaml(&keys));
    }
    text
}

fn unchecked_duplicates(collection: &VerifiedCollection) -> Option<UncheckedRequest> {
    let reason = match &collection.read_back {
        ReadBack { paging: Paging::ById(..), .. } => "a read by id cannot find them",
        ReadBack { has_marked_items: true, .. } => "existing items have the same values",
        _ => return None,
    };
    Some(UncheckedRequest::new(format!("duplicates of {}", collection.write.name()), reason))
}

fn note(collection: &VerifiedCollection) -> String {
    let VerifiedCollection { write, read_back, .. } = collection;
    let mut note = format!(
        "{} adds items, and their `{}` is read back with {}",
        write.name(),
        read_back.path.key(),
        read_back.step.name()
    );
    if collection.is_queued {
        note += "; an item is lost only if it is still missing after 70 min, because the status of a write is 202";
    }
    let status = collection.status.iter();
    note.extend(status.map(|it| format!("; each item must reach `{}: {}`", it.field, it.value)));
    note
}

/// Returns a list item of `login` or `flow`, with the additional keys in `extra`, after those of its
/// preceding steps.
fn step(step: &RequestStep, extra: Value) -> String {
    let mut text = String::from_iter(step.preceding.iter().map(|one| self::step(one, json!({}))));
    let _ = writeln!(text, "      - {}:", step.method.as_str().to_ascii_lowercase());
    for (key, value) in step.keys().iter().chain(extra.as_object().into_iter().flatten()) {
        let _ = writeln!(text, "          {key}: {}", yaml(value));
    }
    text
}

/// Formats a value in YAML's flow style.
fn yaml(value: &Value) -> String {
    match value {
        Value::String(text) => {
            let is_plain = text.starts_with(|c: char| c.is_ascii_lowercase())
                && text.chars().all(|c| c.is_ascii_alphanumeric() || "_-".contains(c))
                && !is_in("true false null", text);
            if is_plain {
                text.clone()
            } else if text.chars().all(|c| (' '..='~').contains(&c)) {
                format!("'{}'", text.replace('\'', "''"))
            } else {
                let escape = |c: char| match c {
                    '\r' | '\n' | '"' | '\\' => c.escape_default().to_string(),
                    ' '..='~' => c.to_string(),
                    _ => format!("\\U{:08x}", u32::from(c)),
                };
                format!("\"{}\"", String::from_iter(text.chars().map(escape)))
            }
        }
        Value::Array(items) => format!("[{}]", Vec::from_iter(items.iter().map(yaml)).join(", ")),
        Value::Object(fields) => {
            let fields =
                fields.iter().map(|(key, field)| format!("{}: {}", yaml(&json!(key)), yaml(field)));
            format!("{{{}}}", Vec::from_iter(fields).join(", "))
        }
        other => other.to_string(),
    }
}
