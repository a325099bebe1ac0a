//! Reads whole items. Finds the fields that they have as they were sent, and the one that shows when their
//! asynchronous work is finished, such as `status: done`.

use std::collections::BTreeMap;

use serde_json::Value;
use squall_record::is_same_value;
use squall_scenario::is_credential_name;

use crate::ApiTransport;
use crate::collection::{VerifiedCollection, open_session};
use crate::json::{ValuePath, scalars, to_text};
use crate::names::{is_in, words};
use crate::probe::{ApiProbe, fill_generated};
use crate::read_back::{MarkerPath, ReadBack};

const FINAL_VALUES: &str =
    "done complete completed finished processed success succeeded ready sent delivered";

/// A field that settles to one value in all items.
#[derive(Debug, PartialEq)]
pub(crate) struct FinalStatus {
    pub(crate) field: String,
    pub(crate) value: String,
}

/// Returns the path of the objects that contain the markers.
pub(crate) fn item_path(read_back: &ReadBack) -> Option<ValuePath> {
    let MarkerPath::Json(ValuePath(steps)) = &read_back.path else { return None };
    let (_, parent) = steps.split_last().filter(|(key, _)| *key != "*")?;
    Some(ValuePath(parent.to_vec()))
}

/// Returns the written items as a read returns them now. Empty unless they are JSON objects.
pub(crate) async fn read_items(
    collection: &VerifiedCollection,
    probe: &mut ApiProbe<'_, impl ApiTransport>,
) -> Vec<Value> {
    let VerifiedCollection { login, write, read_back, items, .. } = collection;
    let Some(path) = item_path(read_back).filter(|_| !probe.is_rate_limited) else {
        return Vec::new();
    };
    let Ok(mut session) = open_session(login, write, probe).await else { return Vec::new() };
    let whole = ReadBack { path: MarkerPath::Json(path), ..read_back.clone() };
    let texts = whole.read(items, &mut session, probe).await.ok().flatten().unwrap_or_default();
    let markers = items.responses.iter().map(|it| fill_generated(&read_back.marker, it.id));
    let markers = Vec::from_iter(markers);
    let all = texts.iter().filter_map(|text| serde_json::from_str::<Value>(text).ok());
    all.filter(|item| markers.contains(&to_text(&item[read_back.path.key()]))).collect()
}

/// Returns the constant fields of `body` that all `items` have with the same value.
pub(crate) fn returned_fields(body: &Value, items: &[Value]) -> BTreeMap<String, String> {
    let sent =
        scalars(body).into_iter().map(|(path, value)| (path.key().to_owned(), to_text(value)));
    let returned = sent.filter(|(field, value)| {
        let is_returned =
            |item: &Value| item.get(field).is_some_and(|it| is_same_value(&to_text(it), value));
        !is_credential_name(field) && !items.is_empty() && items.iter().all(is_returned)
    });
    returned.collect()
}

/// Returns a field that has one value in all `settled` items. It must have had another value in an
/// `early` item, or else be named like a status and have a common final value. Values with digits or
/// spaces may be times or counts.
pub(crate) fn find(early: &[Value], settled: &[Value]) -> Option<FinalStatus> {
    let fields = settled.first()?.as_object()?.iter().filter(|(field, value)| {
        let is_word =
            value.as_str().is_some_and(|it| !it.contains(|c: char| c.is_ascii_digit() || c == ' '));
        (is_word || value.is_boolean()) && settled.iter().all(|item| item[*field] == **value)
    });
    let ranked = fields.map(|(field, value)| {
        let has_changed = early.iter().any(|item| item.get(field).is_some_and(|it| it != value));
        let is_status = words(field).last().is_some_and(|word| is_in("status state", word));
        let is_final = is_in(FINAL_VALUES, &to_text(value).to_lowercase());
        ((is_status && (has_changed || is_final), has_changed), field, value)
    });
    let (_, field, value) = ranked.filter(|it| it.0 != (false, false)).max_by_key(|it| it.0)?;
    Some(FinalStatus { field: field.clone(), value: to_text(value) })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn status_is_a_word_that_all_items_reach() {
        let found = |early: Value, settled: &[Value]| {
            find(&[early], settled).map(|it| format!("{}: {}", it.field, it.value))
        };
        let item = json!({"kind": "book", "sent": true, "at": "12:00", "jobState": "done"});
        let all = [item.clone(), item.clone()];
        let other = json!({"sent": true, "status": "pending"});
        assert_eq!(
            found(json!({"sent": false}), std::slice::from_ref(&other)).unwrap(),
            "sent: true"
        );
        assert_eq!(found(json!({}), &[other]), None);
        assert_eq!(found(json!({"at": null}), &all).unwrap(), "jobState: done");
        assert_eq!(found(json!({}), &[item, json!({"kind": "book", "jobState": "new"})]), None);
    }
}
