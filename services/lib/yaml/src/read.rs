//! A [`Deserializer`] over the tree that reports every error with its line and path.
//!
//! A derived `Deserialize` stops at the first error. So the invalid entry is recorded and excluded,
//! and the tree is deserialized again until no new error occurs. Errors that are caused only by an
//! excluded entry are suppressed.
//!
//! | module | purpose |
//! |---|---|
//! | `notes` | recorded errors and excluded nodes |
//! | `error` | error messages |
//! | `access` | serde's access traits for lists, mappings and enums |

mod access;
mod error;
mod notes;

use std::cell::RefCell;
use std::sync::Arc;

use serde::Deserializer;
use serde::de::value::{SeqDeserializer, StrDeserializer};
use serde::de::{DeserializeOwned, DeserializeSeed, IntoDeserializer, Visitor};
use serde::forward_to_deserialize_any;
use squall_diagnostic::{Diagnostic, KeyPath};

use crate::nearest;
use crate::plain::{YamlDialect, plain};
use crate::shapes;
use crate::tree::{YamlKey, YamlNode, YamlValue};

use access::{EntryReader, PartReaders, VariantReader};
use error::{ErrorReason, YamlReadError};
pub(crate) use notes::ReadNotes;

/// Maximum number of deserialization passes. Each error requires another pass, and a file with more
/// errors than this is probably not in the expected format.
const PASSES_MAX: usize = 200;

/// Deserializes a tree with Kubernetes' strictness: a number is not a string, and an empty value is
/// not an absent one. `subject` prefixes the messages. Returns `None` after any error other than an
/// unknown field.
pub fn read_strictly<T: DeserializeOwned>(
    node: &YamlNode,
    file: &Arc<str>,
    subject: &str,
    problems: &mut Vec<Diagnostic>,
) -> Option<T> {
    let notes = ReadNotes::new(file, subject, KeyPath::default(), true);
    let value = read_all(node, &notes);
    let is_whole = !notes.has_errors();
    problems.extend(notes.into_found());
    value.filter(|_| is_whole)
}

/// Deserializes `node` repeatedly, skipping the entries that failed in earlier passes, until no new
/// error occurs. Invalid entries are omitted from the result.
pub(crate) fn read_all<T: DeserializeOwned>(node: &YamlNode, notes: &ReadNotes<'_>) -> Option<T> {
    for _ in 0..PASSES_MAX {
        let reader = NodeReader {
            node,
            line: node.line,
            step: Step::Root,
            above: None,
            notes,
            siblings: None,
            has_next_type: false,
        };
        match reader.read_seed(std::marker::PhantomData::<T>) {
            Ok(value) => return Some(value),
            Err(error) => {
                if !notes.record_error(error, node) {
                    return None;
                }
            }
        }
    }
    None
}

#[derive(Clone, Copy)]
struct NodeReader<'r, 'n> {
    node: &'n YamlNode,
    line: u32,
    step: Step<'n>,
    above: Option<&'r NodeReader<'r, 'n>>,
    notes: &'r ReadNotes<'r>,
    /// Fields of this mapping that other types have already consumed; see [`shapes::MergedFields`].
    siblings: Option<&'r RefCell<Vec<&'static str>>>,
    /// True if another type will be read from the same mapping after this one.
    has_next_type: bool,
}

#[derive(Clone, Copy)]
enum Step<'n> {
    Root,
    /// The node's line number, for [`shapes::Located`].
    Line,
    Key(&'n str),
    Index(usize),
}

type EntryRefs<'n> = Vec<&'n (YamlKey, YamlNode)>;

impl<'r, 'n> NodeReader<'r, 'n> {
    fn entry(&'r self, key: &'n YamlKey, node: &'n YamlNode) -> Self {
        Self {
            node,
            line: key.line,
            step: Step::Key(&key.text),
            above: Some(self),
            notes: self.notes,
            siblings: None,
            has_next_type: false,
        }
    }

    fn element(&'r self, index: usize, node: &'n YamlNode) -> Self {
        Self {
            node,
            line: node.line,
            step: Step::Index(index),
            above: Some(self),
            notes: self.notes,
            siblings: None,
            has_next_type: false,
        }
    }

    /// Returns the node's path, such as `spec.containers[0].image`.
    fn path(&self) -> KeyPath {
        let above = self.above.map_or_else(|| self.notes.root_path.clone(), Self::path);
        match self.step {
            Step::Root | Step::Line => above,
            Step::Key(key) => above.key(key),
            Step::Index(index) => above.index(index),
        }
    }

    /// Deserializes this node with `seed` and attaches its location to any error.
    fn read_seed<S: DeserializeSeed<'n>>(self, seed: S) -> Result<S::Value, YamlReadError> {
        seed.deserialize(self).map_err(|error| error.at(&self))
    }

    /// Returns true if an entry remains to be read: it was not skipped after an error, or consumed
    /// by another type that shares this mapping.
    fn is_open(&self, key: &YamlKey, node: &YamlNode) -> bool {
        let is_of = |names: &RefCell<Vec<&str>>| names.borrow().contains(&key.text.as_str());
        !self.notes.is_left_out(node) && !self.siblings.is_some_and(is_of)
    }

    /// Splits the remaining entries into those with known and unknown keys.
    fn partition_entries(&self, known: &[&str]) -> (EntryRefs<'n>, EntryRefs<'n>) {
        let entries: &'n [(YamlKey, YamlNode)] = match &self.node.value {
            YamlValue::Map(entries) => entries,
            _ => &[],
        };
        let open = entries.iter().filter(|(key, node)| self.is_open(key, node));
        open.partition(|(key, _)| known.contains(&key.text.as_str()))
    }

    /// Records an unknown key, with a spelling suggestion if there is one.
    fn report_unknown_key(&self, key: &'n YamlKey, node: &'n YamlNode, known: &[&'static str]) {
        if key.text.starts_with("x-") && known.contains(&shapes::EXTENSIONS) {
            return;
        }
        let siblings = self.siblings.map(|names| names.borrow().clone());
        let siblings = siblings.unwrap_or_default();
        let known: Vec<&'static str> = known.iter().chain(&siblings).copied().collect();
        let similar = nearest(&key.text, known.iter().copied());
        let help = match similar {
            Some(near) => format!("did you mean `{near}`?"),
            None => format!("expected one of: {}", known.join(", ")),
        };
        self.notes.unknown(&self.entry(key, node), similar, help);
    }

    /// Returns the readers for the parts of one of the [`shapes`]. `fields` tracks consumed keys
    /// when several types share a mapping.
    fn parts<'s>(
        &'s self,
        shape: &str,
        fields: &'s RefCell<Vec<&'static str>>,
    ) -> Option<PartReaders<'s, 'n>> {
        Some(match shape {
            shapes::LOCATED => {
                let step = Step::Line;
                PartReaders::new([NodeReader { step, ..*self }, *self])
            }
            shapes::MANY if matches!(self.node.value, YamlValue::List(_)) => {
                PartReaders::elements(self)
            }
            shapes::MANY => PartReaders::new([*self]),
            shapes::EITHER => PartReaders::either(*self),
            shapes::WITH => {
                let siblings = Some(self.siblings.unwrap_or(fields));
                let second = NodeReader { siblings, ..*self };
                let goes_on = true;
                let first = NodeReader { has_next_type: goes_on, ..second };
                PartReaders::new([first, second])
            }
            shapes::WITHOUT_EFFECT => {
                self.notes.without_effect(self);
                PartReaders::new([])
            }
            _ => return None,
        })
    }

    /// Deserializes a number. Quoted numbers are accepted except in strict mode.
    fn number<V: Visitor<'n>>(self, visitor: V) -> Result<V::Value, YamlReadError> {
        if let Step::Line = self.step {
            return visitor.visit_u32(self.line);
        }
        let YamlValue::Text(text) = &self.node.value else {
            return self.deserialize_any(visitor);
        };
        match plain(text, YamlDialect::Core) {
            YamlValue::Number(number) if !self.notes.is_strict => visit_number(&number, visitor),
            _ => visitor.visit_str(text),
        }
    }
}

/// Visits a string, and attaches it to a custom error as the invalid value.
fn visit_text<'de, V: Visitor<'de>>(text: &str, visitor: V) -> Result<V::Value, YamlReadError> {
    visitor.visit_str(text).map_err(|error: YamlReadError| error.with_value(text))
}

fn visit_number<'de, V: Visitor<'de>>(text: &str, visitor: V) -> Result<V::Value, YamlReadError> {
    if let Ok(number) = text.parse() {
        visitor.visit_i64(number)
    } else if let Ok(number) = text.parse() {
        visitor.visit_u64(number)
    } else if let Ok(number) = text.parse() {
        visitor.visit_f64(number)
    } else {
        visitor.visit_str(text)
    }
}

macro_rules! numbers {
    ($($method:ident)*) => {
        $(fn $method<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, YamlReadError> {
            self.number(visitor)
        })*
    };
}

impl<'de> Deserializer<'de> for NodeReader<'_, 'de> {
    type Error = YamlReadError;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, YamlReadError> {
        match &self.node.value {
            YamlValue::Null => visitor.visit_unit(),
            YamlValue::Bool(truth) => visitor.visit_bool(*truth),
            YamlValue::Number(text) => visit_number(text, visitor),
            YamlValue::Text(text) => visit_text(text, visitor),
            YamlValue::List(_) => visitor.visit_seq(PartReaders::elements(&self)),
            YamlValue::Map(_) => visitor.visit_map(EntryReader::all(&self)),
        }
    }

    /// Accepts any scalar as a string, except in strict mode.
    fn deserialize_str<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, YamlReadError> {
        match self.node.text() {
            Some(text) if !self.notes.is_strict => visit_text(text, visitor),
            _ => self.deserialize_any(visitor),
        }
    }

    fn deserialize_string<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, YamlReadError> {
        self.deserialize_str(visitor)
    }

    fn deserialize_bool<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, YamlReadError> {
        match (&self.node.value, self.notes.is_strict) {
            (YamlValue::Text(text), false) if text == "true" => visitor.visit_bool(true),
            (YamlValue::Text(text), false) if text == "false" => visitor.visit_bool(false),
            _ => self.deserialize_any(visitor),
        }
    }

    /// An optional second type in a merged mapping is `None` if no entries are left for it.
    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, YamlReadError> {
        match self.node.value {
            YamlValue::Null => visitor.visit_none(),
            YamlValue::Map(_)
                if self.siblings.is_some() && self.partition_entries(&[]).1.is_empty() =>
            {
                visitor.visit_none()
            }
            _ => visitor.visit_some(self),
        }
    }

    /// The types in [`shapes`] are recognized by their newtype name.
    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        name: &'static str,
        visitor: V,
    ) -> Result<V::Value, YamlReadError> {
        match self.parts(name, &RefCell::default()) {
            Some(parts) => visitor.visit_seq(parts),
            None if name == shapes::SUPPORTED => {
                visitor.visit_newtype_struct(self).map_err(YamlReadError::into_unsupported)
            }
            None => visitor.visit_newtype_struct(self),
        }
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, YamlReadError> {
        match self.node.value {
            YamlValue::Map(_) => {}
            YamlValue::Null if !self.notes.is_strict => {}
            // A bare variant name such as `heal_all`, which the next type handles.
            _ if self.has_next_type => {}
            _ => return Err(YamlReadError::mismatch(self.node, "a mapping")),
        }
        if !self.has_next_type {
            for (key, node) in self.partition_entries(fields).1 {
                self.report_unknown_key(key, node, fields);
            }
        }
        let value = visitor.visit_map(EntryReader::for_fields(&self, fields));
        if let Some(siblings) = self.siblings {
            siblings.borrow_mut().extend(fields);
        }
        value
    }

    /// A unit struct is an empty mapping.
    fn deserialize_unit_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        visitor: V,
    ) -> Result<V::Value, YamlReadError> {
        if !matches!(self.node.value, YamlValue::Map(_)) {
            return self.deserialize_any(visitor);
        }
        for (key, node) in self.partition_entries(&[]).1 {
            self.report_unknown_key(key, node, &[]);
        }
        visitor.visit_unit()
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _: &'static str,
        variants: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, YamlReadError> {
        if let Some(text) = self.node.text() {
            return match variants.iter().find(|known| *known == &text) {
                Some(variant) => visitor.visit_enum(VariantReader::bare(variant, self)),
                None => Err(YamlReadError::unknown_word(text, variants)),
            };
        }
        if !matches!(self.node.value, YamlValue::Map(_)) {
            return Err(YamlReadError::mismatch(self.node, &error::one_of(variants)));
        }
        let (known, unknown) = self.partition_entries(variants);
        for (key, node) in unknown {
            self.report_unknown_key(key, node, variants);
        }
        match known.as_slice() {
            [] => Err(YamlReadError::new(ErrorReason::MissingVariant(variants))),
            [(key, node)] => {
                visitor.visit_enum(VariantReader::new(&key.text, self.entry(key, node)))
            }
            [(first, _), (second, node), ..] => {
                let message = format!("`{}` cannot be combined with `{}`", second.text, first.text);
                Err(YamlReadError::from_message(message).at(&self.entry(second, node)))
            }
        }
    }

    fn deserialize_ignored_any<V: Visitor<'de>>(
        self,
        visitor: V,
    ) -> Result<V::Value, YamlReadError> {
        visitor.visit_unit()
    }

    numbers! {
        deserialize_i8 deserialize_i16 deserialize_i32 deserialize_i64 deserialize_i128
        deserialize_u8 deserialize_u16 deserialize_u32 deserialize_u64 deserialize_u128
        deserialize_f32 deserialize_f64
    }

    forward_to_deserialize_any! {
        char bytes byte_buf unit seq tuple tuple_struct map identifier
    }
}

/// A deserializer for a mapping key and its line number.
struct KeyReader<'n>(&'n YamlKey);

macro_rules! number_keys {
    ($($method:ident)*) => {
        $(fn $method<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, YamlReadError> {
            visit_number(&self.0.text, visitor)
        })*
    };
}

impl IntoDeserializer<'_, YamlReadError> for KeyReader<'_> {
    type Deserializer = Self;

    fn into_deserializer(self) -> Self {
        self
    }
}

impl<'de> Deserializer<'de> for KeyReader<'_> {
    type Error = YamlReadError;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, YamlReadError> {
        visit_text(&self.0.text, visitor)
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        name: &'static str,
        visitor: V,
    ) -> Result<V::Value, YamlReadError> {
        match name {
            shapes::LOCATED => {
                let line = YamlKey { line: self.0.line, text: self.0.line.to_string() };
                visitor.visit_seq(SeqDeserializer::new([KeyReader(&line), self].into_iter()))
            }
            _ => visitor.visit_newtype_struct(self),
        }
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _: &'static str,
        variants: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, YamlReadError> {
        if variants.contains(&self.0.text.as_str()) {
            visitor.visit_enum(StrDeserializer::new(&self.0.text))
        } else {
            Err(YamlReadError::unknown_word(&self.0.text, variants))
        }
    }

    number_keys! { deserialize_u16 deserialize_u32 deserialize_u64 deserialize_i64 }

    forward_to_deserialize_any! {
        bool i8 i16 i32 i128 u8 u128 f32 f64 char str string bytes byte_buf option unit
        unit_struct seq tuple tuple_struct map struct identifier ignored_any
    }
}

#[cfg(test)]
mod tests;
