//! The changes between two snapshots. They do not depend on the order of a list, or on the ids of its items.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Map, Value};
use squall_record::trial::{ChangeKind, ReadChange, ReadPlace};

use crate::Snapshot;
use crate::snapshot::{TEXT, has_digit, hash, is_age};

/// The fields that identify an item if they are unique, in order of preference. Any other follows them.
const KEYS: [&str; 7] = ["id", "_id", "uuid", "pk", "key", "slug", "name"];

/// Maximum length of a value in a change.
const VALUE_BYTES_MAX: usize = 60;

/// A longer text is more than a relative time.
const AGE_BYTES_MAX: usize = 30;

/// Maximum number of changes in one response that a record has.
pub(crate) const CHANGES_MAX: usize = 2_000;

impl Snapshot {
    /// Returns the changes until `after`. A request that only `after` has was for an absent item.
    pub fn changes(&self, after: &Self) -> Vec<ReadChange> {
        let keys = after.bodies.keys();
        keys.flat_map(|key| self.changes_of(key, after).into_iter().take(CHANGES_MAX)).collect()
    }

    /// Returns the changes from the last of `history` to `now` in what has changed during `history`: the items of a
    /// flow. Other clients may have written since.
    pub fn changes_to_own_items(history: &[Self], now: &Self) -> Vec<ReadChange> {
        let ([first, ..], [.., last]) = (history, history) else { return Vec::new() };
        let mut all = Vec::new();
        for key in last.bodies.keys().filter(|key| now.bodies.contains_key(key)) {
            let mut changes = last.changes_of(key, now);
            if first.bodies.contains_key(key) {
                let own = history.array_windows().flat_map(|[a, b]| a.changes_of(key, b));
                retain_own(&mut changes, own);
            }
            all.extend(changes.into_iter().take(CHANGES_MAX));
        }
        all
    }

    fn changes_of(&self, key: &(String, String), after: &Self) -> Vec<ReadChange> {
        let [before, after] = [self, after].map(|it| it.bodies.get(key).and_then(Option::as_ref));
        let mut differ = Differ { read: &key.0, changes: Vec::new() };
        differ.compare("", "", before, after);
        differ.changes
    }
}

/// Retains the changes of a shared response that concern the items or the values of `own`.
fn retain_own(changes: &mut Vec<ReadChange>, own: impl Iterator<Item = ReadChange>) {
    // A value outside of lists is identified by its path.
    let owner =
        |it: &ReadChange| (it.item.clone(), it.item.is_empty().then(|| it.place.path.clone()));
    let own = BTreeSet::from_iter(own.map(|it| owner(&it)));
    let is_own = |change: &ReadChange| own.contains(&owner(change));
    let count = |kind| {
        let items = changes.iter().filter(|it| it.kind == kind && it.place.path.ends_with("[]"));
        BTreeSet::from_iter(items.map(|it| &it.item)).len()
    };
    // New items change totals, and can move older ones to another page.
    let is_new = |it: &ReadChange| it.kind == ChangeKind::Added || it.place.path.starts_with(TEXT);
    let is_shared = changes.iter().any(|it| is_new(it) && !is_own(it));
    let may_be_full = is_shared && count(ChangeKind::Removed) <= count(ChangeKind::Added);
    changes.retain(|it| {
        is_own(it)
            && !(is_shared && it.item.is_empty())
            && !(may_be_full && it.kind == ChangeKind::Removed && it.place.path.ends_with("[]"))
    });
}

struct Differ<'a> {
    read: &'a str,
    changes: Vec<ReadChange>,
}

impl Differ<'_> {
    fn compare(&mut self, path: &str, item: &str, before: Option<&Value>, after: Option<&Value>) {
        use Value::{Array, Null, Object};

        match (before, after) {
            _ if before == after => {}
            (None, None) => {}
            (Some(_), None) => self.push(path, item, ChangeKind::Removed, String::new()),
            (None, Some(after)) => self.add(path, item, after),
            (Some(Object(before)), Some(Object(after))) => self.objects(path, item, before, after),
            (Some(Array(before)), Some(Array(after))) => self.lists(path, item, before, after),
            // Go encodes an empty slice as null.
            (Some(Null), Some(Array(after))) => self.lists(path, item, &[], after),
            (Some(Array(before)), Some(Null)) => self.lists(path, item, before, &[]),
            (Some(_), Some(after @ (Object(_) | Array(_)))) => self.add(path, item, after),
            (Some(before), Some(after)) => match number(before).zip(number(after)) {
                Some((before, after)) => {
                    let difference = ((after - before) * 1e6).round() / 1e6;
                    if difference != 0.0 {
                        self.push(path, item, ChangeKind::By, format!("{difference:+}"));
                    }
                }
                None => self.push(path, item, ChangeKind::Set, text(after)),
            },
        }
    }

    fn objects(
        &mut self,
        path: &str,
        item: &str,
        before: &Map<String, Value>,
        after: &Map<String, Value>,
    ) {
        let zero = Value::from(0.0);
        for key in BTreeSet::from_iter(before.keys().chain(after.keys())) {
            let default = key.starts_with(TEXT).then_some(&zero);
            let (path, item) = field(path, item, key);
            self.compare(&path, item, before.get(key).or(default), after.get(key).or(default));
        }
    }

    fn lists(&mut self, path: &str, outer: &str, before: &[Value], after: &[Value]) {
        let path = format!("{path}[]");
        if let ([before], [after]) = (before, after)
            && is_aggregate(before)
        {
            return self.compare(&path, outer, Some(before), Some(after));
        }

        let key = identity(before, after);
        let mut items = BTreeMap::<String, [Vec<&Value>; 2]>::new();
        for (side, list) in [before, after].into_iter().enumerate() {
            for one in list {
                items.entry(label(key.map_or(one, |key| &one[key]))).or_default()[side].push(one);
            }
        }

        for (label, [before, after]) in &items {
            let item = if outer.is_empty() { label } else { outer };
            for index in 0..before.len().max(after.len()) {
                self.compare(&path, item, before.get(index).copied(), after.get(index).copied());
            }
        }
    }

    fn add(&mut self, path: &str, item: &str, json: &Value) {
        match json {
            Value::Object(fields) => {
                self.push(path, item, ChangeKind::Added, String::new());
                self.objects(path, item, &Map::new(), fields);
            }
            Value::Array(items) => self.lists(path, item, &[], items),
            scalar => self.push(path, item, ChangeKind::Added, text(scalar)),
        }
    }

    fn push(&mut self, path: &str, item: &str, kind: ChangeKind, value: String) {
        if !(is_age(&value) && value.len() < AGE_BYTES_MAX) {
            let place = ReadPlace { read: self.read.to_owned(), path: path.to_owned() };
            self.changes.push(ReadChange { place, item: item.to_owned(), kind, value });
        }
    }
}

/// Returns the path and the item of an object's field. An object whose keys are ids is a list.
fn field<'a>(path: &str, item: &'a str, key: &'a str) -> (String, &'a str) {
    let digits = key.chars().filter(char::is_ascii_digit).count();
    if has_digit(key) && (digits > 2 || digits == key.len()) {
        (format!("{path}[]"), if item.is_empty() { key } else { item })
    } else {
        (format!("{path}{}{key}", if path.is_empty() { "" } else { "." }), item)
    }
}

/// Returns true for the result of a query such as `SELECT count(*)`: it has only numbers, and none is an id.
fn is_aggregate(row: &Value) -> bool {
    let is_id = |key: &str| {
        ["_id", "Id", "ID"].iter().any(|end| key.ends_with(end))
            || KEYS.iter().chain(&["number", "iid", "index"]).any(|it| *it == key)
    };
    row.as_object()
        .is_some_and(|all| all.iter().all(|(key, it)| number(it).is_some() && !is_id(key)))
}

/// Returns a field whose values are unique in both lists.
fn identity<'a>(before: &'a [Value], after: &'a [Value]) -> Option<&'a str> {
    let first = before.first().or(after.first())?.as_object()?;
    let values = |key: &str, list: &[Value]| {
        let values = list.iter().map(|it| &it[key]).filter(|it| it.is_string() || it.is_number());
        Some(BTreeSet::from_iter(values.map(Value::to_string))).filter(|it| it.len() == list.len())
    };
    let matches = |key: &str| Some(values(key, before)?.intersection(&values(key, after)?).count());

    // A count can be unique too, but does not match in the item that has changed.
    let others = first.keys().rev().filter_map(|key| Some((matches(key)?, key.as_str())));
    KEYS.into_iter()
        .find(|key| matches(key).is_some())
        .or_else(|| Some(others.max_by_key(|it| it.0)?.1))
}

/// Decimals are commonly sent as strings. A Unix time is not a quantity: its change would depend on the pauses.
fn number(json: &Value) -> Option<f64> {
    let parsed = || json.as_str().filter(|text| has_digit(text))?.parse().ok();
    let is_time =
        |number: f64| [1e9, 1e12].iter().any(|unit| (1.2..4.0).contains(&(number / unit)));
    json.as_f64().or_else(parsed).filter(|it| it.abs() < 1e15 && !is_time(*it))
}

fn label(json: &Value) -> String {
    text(json).trim_matches('"').to_owned()
}

/// Returns a value as JSON. A long one is truncated, and remains distinct.
pub(crate) fn text(json: &Value) -> String {
    let text = json.to_string();
    if text.len() <= VALUE_BYTES_MAX {
        return text;
    }
    format!("{}… #{:08x}", &text[..text.floor_char_boundary(VALUE_BYTES_MAX)], hash(&text))
}
