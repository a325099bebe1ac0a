//! The rule `durable` across a deployment. A release may add fields and change defaults, so only the values that
//! the flow has sent must remain.

use std::collections::BTreeSet;

use serde_json::Value;
use squall_record::is_same_value;
use squall_record::trial::{ChangeKind, ReadChange};

use crate::Snapshot;
use crate::updates::fields;

/// Divides `changes` of the items in `history` into the violations and the other differences. `sent` has the bodies of
/// the writes.
pub fn split_by_sent(
    mut changes: Vec<ReadChange>,
    history: &[Snapshot],
    sent: &[Value],
) -> (Vec<ReadChange>, Vec<ReadChange>) {
    let own = Vec::from_iter(history.array_windows().flat_map(|[one, next]| one.changes(next)));

    // Other clients can add items that are equal to a kept one. Only a deleted item must not appear.
    let items = |all: &[ReadChange], kind| {
        let whole = all.iter().filter(|it| {
            it.kind == kind
                && it.place.path.find("[]").is_some_and(|at| at + 2 == it.place.path.len())
        });
        BTreeSet::from_iter(whole.map(|it| (it.place.read.clone(), it.item.clone())))
    };
    let copies = &items(&changes, ChangeKind::Added) - &items(&own, ChangeKind::Removed);
    changes.retain(|it| {
        it.kind != ChangeKind::Added || !copies.contains(&(it.place.read.clone(), it.item.clone()))
    });

    let sent = Vec::from_iter(sent.iter().flat_map(fields));
    let returned = own.iter().filter(|change| {
        let name = change.place.path.rsplit('.').next().unwrap_or_default();
        change.kind == ChangeKind::Added
            && sent
                .iter()
                .any(|(field, value)| *field == name && is_same_value(value, &change.value))
    });
    let returned = BTreeSet::from_iter(returned.map(|it| &it.place));

    let is_violation = |ReadChange { place, kind, .. }: &ReadChange| {
        let mut same_read = returned.iter().filter(|it| it.read == place.read);
        same_read.any(|it| match it.path.strip_prefix(&place.path) {
            Some("") => true,
            Some(rest) => *kind == ChangeKind::Removed && rest.starts_with('.'),
            None => false,
        })
    };
    let (violations, mut others): (_, Vec<_>) = changes.into_iter().partition(is_violation);

    // Other clients change shared items. A read that fails as a whole has its own check.
    others.retain(|change| {
        let is_created = |it: &ReadChange| {
            it.kind == ChangeKind::Added
                && it.place.read == change.place.read
                && it.item == change.item
        };
        !change.place.path.is_empty() && own.iter().any(is_created)
    });
    (violations, others)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn snapshot(body: &Value) -> Snapshot {
        let mut snapshot = Snapshot::default();
        snapshot.insert(
            ("GET /items".to_owned(), String::new()),
            Some(body.to_string().as_bytes()),
            |_| false,
        );
        snapshot
    }

    #[test]
    fn only_a_field_that_was_sent_must_remain() {
        let history =
            [json!([]), json!([{"id": 1, "tax": 5, "size": {"cm": 3}}])].map(|it| snapshot(&it));
        let paths = |item: Value| {
            // Another client has added an item.
            let now = snapshot(&json!([item, {"id": 2}]));
            let changes = Snapshot::changes_to_own_items(&history, &now);
            let all: [_; 2] =
                split_by_sent(changes, &history, &[json!({"size": {"cm": "3"}})]).into();
            all.map(|it| Vec::from_iter(it.into_iter().map(|it| it.place.path)).join(" "))
        };

        assert_eq!(
            paths(json!({"id": 1, "tax": 6, "unit": "m", "size": {"cm": 3}})),
            ["", "[].tax [].unit"]
        );
        assert_eq!(paths(json!({"id": 1, "tax": 5, "size": {"cm": 0}})), ["[].size.cm", ""]);
        assert_eq!(paths(json!({"id": 1, "tax": 5})), ["[].size", ""]);
    }

    #[test]
    fn equal_item_may_be_added_unless_it_was_deleted() {
        let tea = json!({"name": "tea"});
        let counts = |lengths: &[usize], now| {
            let list = |length: usize| snapshot(&vec![tea.clone(); length].into());
            let history = Vec::from_iter(lengths.iter().copied().map(list));
            let changes = Snapshot::changes_to_own_items(&history, &list(now));
            let all: [_; 2] = split_by_sent(changes, &history, std::slice::from_ref(&tea)).into();
            all.map(|it| it.len())
        };
        assert_eq!(counts(&[2, 3], 5), [0, 0]);
        assert_eq!(counts(&[0, 1, 0], 1)[0], 1);
    }
}
