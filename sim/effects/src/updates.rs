//! Finds the fields to which the rule `visible` applies.

use std::collections::BTreeMap;

use serde_json::Value;
use squall_record::is_same_value;
use squall_record::trial::{ChangeKind, FieldUpdate, ReadChange};

use crate::diff::text;

/// Returns the places at which a read has returned a field of `creation` as it was sent, and that `update` sets to
/// another value. Both are bodies. `created` has the changes of the creation that still hold.
pub fn find_updates([creation, update]: [&Value; 2], created: &[ReadChange]) -> Vec<FieldUpdate> {
    let [old, new] = [creation, update].map(fields);

    let mut all = Vec::new();
    for change in created.iter().filter(|it| it.kind == ChangeKind::Added) {
        let name = change.place.path.rsplit('.').next().unwrap_or_default();
        let (Some(old), Some(new)) = (old.get(name), new.get(name)) else { continue };
        if is_same_value(&change.value, old) && !is_same_value(old, new) {
            all.push(FieldUpdate {
                place: change.place.clone(),
                old: old.clone(),
                new: new.clone(),
            });
        }
    }
    all
}

/// Returns the scalars outside of lists, by their last key.
pub(crate) fn fields(body: &Value) -> BTreeMap<&str, String> {
    let mut all = BTreeMap::new();
    for (name, field) in body.as_object().into_iter().flatten() {
        match field {
            Value::Object(_) => all.extend(fields(field)),
            Value::Array(_) | Value::Null => {}
            scalar => _ = all.insert(name.as_str(), text(scalar)),
        }
    }
    all
}
