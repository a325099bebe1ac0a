//! The rule `durable`: which changes of kept items a control explains, and which writes the others concern.

use std::collections::{BTreeMap, BTreeSet};

use squall_record::trial::{ChangeKind, KeptItems, ReadChange, ReadPlace};

/// The changes that kept items have had without faults.
#[derive(Default)]
pub struct KeptControl {
    values: BTreeMap<(ReadPlace, ChangeKind), BTreeSet<String>>,
    /// The values that the writes of a flow have set.
    written: BTreeSet<(ReadPlace, String)>,
}

impl KeptControl {
    /// Adds changes that have occurred without a write.
    pub fn add(&mut self, changes: Vec<ReadChange>) {
        for ReadChange { place, kind, value, .. } in changes {
            self.values.entry((place, kind)).or_default().insert(value);
        }
    }

    /// Adds the changes of a write, and returns their places.
    pub fn add_effect(&mut self, changes: Vec<ReadChange>) -> BTreeSet<ReadPlace> {
        let places = changes.iter().map(|it| it.place.clone()).collect();
        let values = changes.into_iter().filter(|it| it.kind != ChangeKind::By);
        self.written.extend(values.map(|it| (it.place, it.value)));
        places
    }

    /// Returns true if the control has such a change. A return to a value that a write has set needs the same value
    /// there: a `status` that expires does not explain one that is reverted.
    pub fn explains(&self, ReadChange { place, kind, value, .. }: &ReadChange) -> bool {
        let values = self.values.get(&(place.clone(), *kind));
        let is_reverted = self.written.contains(&(place.clone(), value.clone()));
        values.is_some_and(|all| !is_reverted || all.contains(value))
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
