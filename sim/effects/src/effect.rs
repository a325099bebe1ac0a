//! The changes that all samples of a write have, and how the changes of a trial differ from them.

use std::collections::{BTreeMap, BTreeSet};

use squall_record::trial::{ChangeKind, ReadChange, ReadPlace, Trial, WriteTrials};

use crate::snapshot::{SUM, has_digit};

type Group<'a> = (&'a ReadPlace, ChangeKind);

/// The effect of a number of copies in sequence.
pub(crate) struct Effect<'a> {
    noise: &'a BTreeSet<ReadPlace>,
    /// The changes whose number is the same in all samples.
    expected: Vec<ExpectedChange<'a>>,
    /// The other changes of the samples. They are not compared.
    ignored: BTreeSet<Group<'a>>,
}

#[derive(Clone, Copy)]
pub(crate) struct ExpectedChange<'a> {
    /// The change in the first sample.
    pub(crate) example: &'a ReadChange,
    /// False if the value differs between the samples, as an id or a time does.
    pub(crate) has_value: bool,
}

/// The changes of a trial, divided by how they relate to an effect.
#[derive(Default)]
pub(crate) struct Comparison<'a> {
    pub(crate) present: Vec<&'a ReadChange>,
    pub(crate) missing: Vec<ExpectedChange<'a>>,
    /// Changes that the effect has, but less often or by another amount.
    pub(crate) excess: Vec<&'a ReadChange>,
    /// Changes that the effect does not have, such as the record of a failure.
    pub(crate) foreign: Vec<&'a ReadChange>,
}

impl<'a> Effect<'a> {
    /// Returns `None` unless there are at least two samples.
    pub(crate) fn learn(write: &'a WriteTrials, samples: &[&'a Trial]) -> Option<Self> {
        samples.get(1)?;
        let mut groups = BTreeMap::<Group<'a>, Vec<Vec<&ReadChange>>>::new();
        for (index, sample) in samples.iter().enumerate() {
            for change in sample.changes.iter().filter(|it| !write.noise.contains(&it.place)) {
                let group = groups.entry(group(change));
                group.or_insert_with(|| vec![Vec::new(); samples.len()])[index].push(change);
            }
        }

        let mut effect =
            Self { noise: &write.noise, expected: Vec::new(), ignored: BTreeSet::new() };
        for (group @ (_, kind), mut all) in groups {
            let first = all.swap_remove(0);
            let has_same_count = all.iter().all(|it| it.len() == first.len());
            let expected = Vec::from_iter(first.into_iter().map(|example| {
                let removed = all.iter_mut().filter_map(|other| take(other, Some(&example.value)));
                ExpectedChange { example, has_value: removed.count() + 1 == samples.len() }
            }));

            // A delete moves an unrelated item from the next page into a list.
            let is_unrelated = write.is_delete && kind == ChangeKind::Added;
            let is_counted = matches!(kind, ChangeKind::Added | ChangeKind::Removed);
            if has_same_count
                && !is_unrelated
                && (is_counted || expected.iter().all(|it| it.has_value))
            {
                effect.expected.extend(expected);
            } else {
                effect.ignored.insert(group);
            }
        }
        // A change with a value must be matched before one that matches any value.
        effect.expected.sort_by_key(|it| !it.has_value);
        Some(effect)
    }

    pub(crate) fn changes(&self) -> Vec<&'a ReadChange> {
        self.expected.iter().map(|it| it.example).collect()
    }

    pub(crate) fn compare(&self, trial: &'a Trial) -> Comparison<'a> {
        let is_read = |change: &ReadChange| !trial.unread.contains(&change.place.read);
        let compared = trial.changes.iter().filter(|it| {
            is_read(it) && !self.noise.contains(&it.place) && !self.ignored.contains(&group(it))
        });
        let (mut known, mut foreign): (Vec<_>, Vec<_>) =
            compared.partition(|it| self.could_have(it));
        // A new item can move another to the next page.
        foreign.retain(|it| it.kind != ChangeKind::Removed);

        // A further item that records a failure is not a repetition, although most of its fields are the same.
        let words = foreign
            .iter()
            .copied()
            .filter(|it| it.kind == ChangeKind::Added && !has_digit(&it.value));
        let lists = BTreeSet::from_iter(words.clone().map(|it| &it.place));
        let records = BTreeSet::from_iter(words.filter_map(added_item));
        let is_of_record =
            |it: &&'a ReadChange| added_item(it).is_some_and(|it| records.contains(&it));
        known.sort_by_key(is_of_record);
        let mut seen = BTreeMap::<Group<'a>, Vec<&ReadChange>>::new();
        for change in known {
            seen.entry(group(change)).or_default().push(change);
        }

        let mut comparison = Comparison { foreign, ..Comparison::default() };
        for expected in self.expected.iter().filter(|it| is_read(it.example)) {
            let value = expected.has_value.then_some(&expected.example.value);
            match seen.get_mut(&group(expected.example)).and_then(|it| take(it, value)) {
                Some(change) => comparison.present.push(change),
                None => comparison.missing.push(*expected),
            }
        }

        comparison.excess = seen.into_values().flatten().filter(|it| !is_of_record(it)).collect();
        // The failed attempt may have added other items to that list too, but not all that the write adds.
        for ReadPlace { read, path } in lists {
            let list = path.rsplit_once("[]").map_or("", |it| it.0);
            let is_added = |it: &&ReadChange| {
                it.kind == ChangeKind::Added
                    && it.place.read == *read
                    && it.place.path.starts_with(list)
            };
            let count = |all: &[&ReadChange]| all.iter().filter(|it| is_added(it)).count();
            if count(&comparison.excess) < count(&self.changes()) {
                comparison.excess.retain(|it| !is_added(it));
            }
        }
        comparison
    }

    fn could_have(&self, change: &ReadChange) -> bool {
        self.expected.iter().any(|ExpectedChange { example, has_value }| {
            group(example) == group(change)
                && (!has_value || example.value == change.value || change.kind == ChangeKind::By)
        })
    }
}

impl Comparison<'_> {
    /// Returns true if none of the reads that show the effect could be sent.
    pub(crate) fn is_unread(&self) -> bool {
        self.present.is_empty() && self.missing.is_empty()
    }

    /// Returns true if the trial has the whole effect, once.
    pub(crate) fn is_whole(&self) -> bool {
        self.missing.is_empty() && self.excess.is_empty()
    }

    /// Returns true if the trial has the whole effect, and possibly more: a number may have changed further in the
    /// same direction, and a value may have been overwritten.
    pub(crate) fn includes_effect(&self) -> bool {
        let amount = |it: &ReadChange| it.value.parse::<f64>().unwrap_or_default();
        self.missing.iter().all(|ExpectedChange { example, .. }| {
            let others = self.excess.iter().chain(&self.foreign);
            let is_sum_with_more_texts = example.place.path.strip_suffix(SUM).is_some_and(|text| {
                others.clone().any(|it| it.place.path.strip_suffix('`') == Some(text))
            });
            let mut others = others.filter(|it| group(it) == group(example));
            match example.kind {
                // The numbers of a failure's record are part of such a sum.
                ChangeKind::By if is_sum_with_more_texts => true,
                ChangeKind::By => others.any(|it| amount(it) / amount(example) > 1.0),
                ChangeKind::Set => others.next().is_some(),
                // A failed copy may have taken a sequence number.
                ChangeKind::Added => others.any(|other| {
                    let is_repeated = self
                        .present
                        .iter()
                        .any(|it| it.place == other.place && it.value == other.value);
                    has_digit(&other.value) && !is_repeated
                }),
                ChangeKind::Removed => false,
            }
        })
    }
}

/// Returns the read and the item to which a change adds a value.
fn added_item(change: &ReadChange) -> Option<(&String, &String)> {
    (change.kind == ChangeKind::Added).then_some((&change.place.read, &change.item))
}

fn group(change: &ReadChange) -> Group<'_> {
    (&change.place, change.kind)
}

/// Removes a change with `value`, or with any value.
fn take<'a>(all: &mut Vec<&'a ReadChange>, value: Option<&String>) -> Option<&'a ReadChange> {
    let index = all.iter().position(|it| value.is_none_or(|value| it.value == *value))?;
    Some(all.remove(index))
}
