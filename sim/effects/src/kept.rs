//! The rule `durable`: which changes of kept items a control explains, and which writes the others concern.

use std::collections::{BTreeMap, BTreeSet};

use squall_record::trial::{ChangeKind, KeptItems, ReadChange, ReadPlace};

use crate::snapshot::has_digit;

/// The changes that kept items have had without faults.
#[derive(Default)]
pub struct KeptControl {
    values: BTreeMap<(ReadPlace, ChangeKind), BTreeSet<String>>,
}

impl KeptControl {
    pub fn add(&mut self, changes: Vec<ReadChange>) {
        for ReadChange { place, kind, value, .. } in changes {
            self.values.entry((place, kind)).or_default().insert(value);
        }
    }

    /// Returns true if the control has such a change. A word must be the same, unless the control has several there:
    /// a `status` that expires does not explain one that is reverted.
    pub fn explains(&self, ReadChange { place, kind, value, .. }: &ReadChange) -> bool {
        let values = self.values.get(&(place.clone(), *kind));
        values.is_some_and(|all| all.len() > 1 || all.contains(value) || has_digit(value))
    }

    /// Returns the places at which it explains all `changes`.
    pub fn explained_places(&self, changes: &[ReadChange]) -> BTreeSet<ReadPlace> {
        let places = |is_explained| {
            let all = changes.iter().filter(|it| self.explains(it) == is_explained);
            BTreeSet::from_iter(all.map(|it| it.place.clone()))
        };
        &places(true) - &places(false)
    }
}

/// Returns the writes for which `items` decide the rule. `effects` has the places that each write has changed.
///
/// A violation concerns the writes that change its place. Otherwise the rule holds for those that change a place which
/// is constant without them.
pub fn decided_writes(
    items: &KeptItems,
    effects: &BTreeMap<String, BTreeSet<ReadPlace>>,
) -> Vec<String> {
    let violations =
        Vec::from_iter(items.changes.iter().filter(|it| !items.control.contains(&it.place)));
    let is_decided =
        |place: &ReadPlace| violations.is_empty() || violations.iter().any(|it| it.place == *place);
    let decided = effects.iter().filter(|(_, all)| all.difference(&items.control).any(is_decided));
    decided.map(|(write, _)| write.clone()).collect()
}
