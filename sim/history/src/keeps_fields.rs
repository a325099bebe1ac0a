//! Checks that items keep the values that they were added with: `add` submits an item, and `read` returns an
//! array of objects, each with a field that identifies its item.
//!
//! Items that a read lacks are ignored. The `set` checker finds those.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;
use squall_record::{AnomalyKind, is_same_value};

use crate::text::short;
use crate::violations::Violations;
use crate::{Finding, History};

/// The functions that the checker reads.
pub const FUNCTIONS: &[&str] = &["add", "read"];

/// Finds `changed` items: one of `fields` has another value in any read. `id` is the field with the value of the item's
/// `add`. A field that has another value before `fault_us` changes without faults, and is not compared.
pub fn check(
    history: &History<'_>,
    id: &str,
    fields: &BTreeMap<String, String>,
    fault_us: u64,
) -> Finding {
    let text = |it: &Value| it.as_str().map_or_else(|| it.to_string(), str::to_owned);
    let successful = history.entries.iter().filter(|it| it.is_ok());
    let adds = successful.clone().filter(|it| it.f.as_str() == "add");
    let adds = BTreeMap::from_iter(adds.map(|it| (text(it.argument()), it)));

    let mut fields = fields.clone();
    let mut changed = Violations::new(AnomalyKind::Changed, "changed");
    let mut reported = BTreeSet::new();
    let mut compared = BTreeSet::new();
    for read in successful.filter(|it| it.is_read()) {
        for item in read.output.as_array().into_iter().flatten() {
            let Some((key, add)) = adds.get_key_value(&text(&item[id])) else { continue };
            let is_kept = |field: &String, sent: &String| is_same_value(&text(&item[field]), sent);
            if read.completed_us < fault_us {
                fields.retain(|field, sent| is_kept(field, sent));
                continue;
            }

            compared.insert(key);
            if let Some((field, sent)) = fields.iter().find(|(field, sent)| !is_kept(field, sent))
                && reported.insert(key)
            {
                changed.add(None, &[**add, *read], false, || {
                    let value = item.get(field).map_or("missing".to_owned(), short);
                    format!(
                        "the `{field}` of {} is {value}, but was written as {sent}",
                        short(add.argument())
                    )
                });
            }
        }
    }

    let names = Vec::from_iter(fields.keys().map(|it| format!("`{it}`"))).join(", ");
    Violations::finding([changed]).unwrap_or_else(|| match compared.len() {
        0 => {
            Finding::Inconclusive(format!("no read after a fault has an added value as an `{id}`"))
        }
        _ if fields.is_empty() => Finding::Valid("all fields change without faults".to_owned()),
        count => Finding::Valid(format!("{count} items have kept their {names}")),
    })
}
