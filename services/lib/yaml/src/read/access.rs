//! Implements serde's access traits for list elements, mapping entries and enum variants.
//!
//! Each child is deserialized by another [`NodeReader`]. Nodes with a recorded error are skipped,
//! so each error is reported once.

use std::{slice, vec};

use serde::de::Visitor;
use serde::de::value::StrDeserializer;
use serde::de::{DeserializeSeed, Deserializer, EnumAccess, MapAccess, SeqAccess, VariantAccess};

use super::error::{ErrorReason, YamlReadError};
use super::notes::WithdrawnNotes;
use super::{KeyReader, NodeReader};
use crate::tree::{YamlKey, YamlNode, YamlValue};

/// Sequence access for the elements of a list, or the parts of one of the
/// [`shapes`](crate::shapes).
///
/// serde cannot backtrack, so the visitor for `Either` requests two elements and gets the same node
/// twice: first to try the left type and then, on failure, the right one.
///
/// All cases share this type, because every deserialized type is monomorphized once per access
/// type.
pub(super) struct PartReaders<'r, 'n> {
    readers: vec::IntoIter<NodeReader<'r, 'n>>,
    /// For `Either`: the first type's error, once it has been tried.
    choice: Option<Option<(YamlReadError, WithdrawnNotes)>>,
}

impl<'r, 'n> PartReaders<'r, 'n> {
    /// Returns readers for the list elements, skipping those that failed in an earlier pass.
    pub(super) fn elements(list: &'r NodeReader<'r, 'n>) -> Self {
        let nodes: &'n [YamlNode] = match &list.node.value {
            YamlValue::List(nodes) => nodes,
            _ => &[],
        };
        let nodes = nodes.iter().enumerate();
        let good = nodes.filter(|(_, node)| !list.notes.is_left_out(node));
        Self::new(good.map(|(index, node)| list.element(index, node)))
    }

    pub(super) fn new(readers: impl IntoIterator<Item = NodeReader<'r, 'n>>) -> Self {
        let readers: Vec<_> = readers.into_iter().collect();
        Self { readers: readers.into_iter(), choice: None }
    }

    /// Returns readers for an `Either`. If both types fail, the closer match's error is reported.
    pub(super) fn either(reader: NodeReader<'r, 'n>) -> Self {
        let choice = Some(None);
        Self { choice, ..Self::new([reader; 2]) }
    }

    /// Handles the result of deserializing one element. For a list, returns `error` unchanged. For
    /// `Either`, saves the first type's errors (those recorded since the checkpoint `before`) so
    /// that the second type can be tried. If both fail, keeps the errors of the type that matches
    /// better.
    fn settle(
        &mut self,
        NodeReader { notes, node, .. }: NodeReader<'_, '_>,
        before: (usize, usize),
        error: Option<YamlReadError>,
    ) -> Result<(), YamlReadError> {
        let Some(choice) = &mut self.choice else {
            return error.map_or(Ok(()), Err);
        };
        let noted = notes.roll_back(before);
        let error = match error {
            None if noted.is_empty() => return Ok(()),
            None => YamlReadError::new(ErrorReason::Noted),
            Some(error) => error,
        };
        let Some((first, noted_first)) = choice.take() else {
            *choice = Some((error, noted));
            return Err(YamlReadError::new(ErrorReason::Cascaded));
        };
        if let Some(both) = first.or(&error, node) {
            return Err(both);
        }
        // The type with fewer errors is probably the intended one.
        let is_second = error.weight(node, &noted) < first.weight(node, &noted_first);
        let (error, noted) = if is_second { (error, noted) } else { (first, noted_first) };
        notes.restore(noted);
        Err(error)
    }
}

impl<'n> SeqAccess<'n> for PartReaders<'_, 'n> {
    type Error = YamlReadError;

    fn next_element_seed<T: DeserializeSeed<'n>>(
        &mut self,
        seed: T,
    ) -> Result<Option<T::Value>, YamlReadError> {
        let Some(reader) = self.readers.next() else {
            return Ok(None);
        };
        let before = reader.notes.checkpoint();
        let (value, error) = match reader.read_seed(seed) {
            Ok(value) => (Some(value), None),
            Err(error) => (None, Some(error)),
        };
        self.settle(reader, before, error).map(|()| value)
    }
}

/// A serde `MapAccess` over a mapping's entries, skipping those that failed in an earlier pass.
pub(super) struct EntryReader<'r, 'n> {
    reader: &'r NodeReader<'r, 'n>,
    entries: slice::Iter<'n, (YamlKey, YamlNode)>,
    fields: Option<&'static [&'static str]>,
    /// The entry whose key was just read and whose value is next.
    next: Option<&'n (YamlKey, YamlNode)>,
}

impl<'r, 'n> EntryReader<'r, 'n> {
    pub(super) fn all(reader: &'r NodeReader<'r, 'n>) -> Self {
        Self {
            reader,
            entries: match &reader.node.value {
                YamlValue::Map(entries) => entries.iter(),
                _ => [].iter(),
            },
            fields: None,
            next: None,
        }
    }

    /// Reads only the given fields. A key without a value counts as absent, except in strict mode.
    pub(super) fn for_fields(
        reader: &'r NodeReader<'r, 'n>,
        fields: &'static [&'static str],
    ) -> Self {
        let fields = Some(fields);
        Self { fields, ..Self::all(reader) }
    }

    fn wanted(&mut self) -> Option<&'n (YamlKey, YamlNode)> {
        loop {
            let entry = self.entries.next()?;
            if self.is_wanted(entry) {
                return Some(entry);
            }
        }
    }

    fn is_wanted(&self, (key, node): &(YamlKey, YamlNode)) -> bool {
        let is_field = self.fields.is_none_or(|fields| {
            let is_there = self.reader.notes.is_strict || node.value != YamlValue::Null;
            is_there && fields.contains(&key.text.as_str())
        });
        is_field && self.reader.is_open(key, node)
    }
}

impl<'n> MapAccess<'n> for EntryReader<'_, 'n> {
    type Error = YamlReadError;

    fn next_key_seed<T: DeserializeSeed<'n>>(
        &mut self,
        seed: T,
    ) -> Result<Option<T::Value>, YamlReadError> {
        self.next = self.wanted();
        let Some((key, node)) = self.next else {
            return Ok(None);
        };
        let value = seed.deserialize(KeyReader(key));
        let value = value.map_err(|error| error.at(&self.reader.entry(key, node)));
        value.map(Some)
    }

    fn next_value_seed<T: DeserializeSeed<'n>>(
        &mut self,
        seed: T,
    ) -> Result<T::Value, YamlReadError> {
        match self.next {
            Some((key, node)) => self.reader.entry(key, node).read_seed(seed),
            None => Err(YamlReadError::from_message("a value without its key".to_owned())),
        }
    }
}

/// The content of a variant that is written as a bare name.
static NOTHING: YamlNode = YamlNode { line: 0, value: YamlValue::Null };

/// Enum access for a variant written as `kill` or `kill: db`.
pub(super) struct VariantReader<'r, 'n> {
    name: &'n str,
    content: NodeReader<'r, 'n>,
}

impl<'r, 'n> VariantReader<'r, 'n> {
    pub(super) fn bare(name: &'n str, reader: NodeReader<'r, 'n>) -> Self {
        let node = &NOTHING;
        let content = NodeReader { node, ..reader };
        Self { name, content }
    }

    pub(super) fn new(name: &'n str, content: NodeReader<'r, 'n>) -> Self {
        Self { name, content }
    }

    fn read<T>(
        self,
        read: impl FnOnce(NodeReader<'r, 'n>) -> Result<T, YamlReadError>,
    ) -> Result<T, YamlReadError> {
        let is_alone = std::ptr::eq(self.content.node, &NOTHING);
        read(self.content).map_err(|error| {
            if is_alone { error.for_bare_variant(self.name) } else { error.at(&self.content) }
        })
    }
}

impl<'n> EnumAccess<'n> for VariantReader<'_, 'n> {
    type Error = YamlReadError;
    type Variant = Self;

    fn variant_seed<T: DeserializeSeed<'n>>(
        self,
        seed: T,
    ) -> Result<(T::Value, Self), YamlReadError> {
        let name = seed.deserialize(StrDeserializer::new(self.name))?;
        Ok((name, self))
    }
}

impl<'n> VariantAccess<'n> for VariantReader<'_, 'n> {
    type Error = YamlReadError;

    fn unit_variant(self) -> Result<(), YamlReadError> {
        let name = self.name;
        self.read(|content| match content.node.value {
            YamlValue::Null => Ok(()),
            _ => Err(YamlReadError::from_message(format!("`{name}` takes no value"))),
        })
    }

    fn newtype_variant_seed<T: DeserializeSeed<'n>>(
        self,
        seed: T,
    ) -> Result<T::Value, YamlReadError> {
        self.read(|content| content.read_seed(seed))
    }

    fn tuple_variant<V: Visitor<'n>>(
        self,
        _: usize,
        visitor: V,
    ) -> Result<V::Value, YamlReadError> {
        self.read(|content| content.deserialize_seq(visitor))
    }

    fn struct_variant<V: Visitor<'n>>(
        self,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, YamlReadError> {
        self.read(|content| content.deserialize_struct("", fields, visitor))
    }
}
