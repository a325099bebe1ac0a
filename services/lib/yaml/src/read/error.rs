//! Deserialization errors, with readable messages and locations.

use std::fmt;

use serde::de::{Expected, Unexpected};
use squall_diagnostic::{DiagnosticKind, KeyPath};

use super::NodeReader;
use super::notes::WithdrawnNotes;
use crate::nearest;
use crate::tree::{YamlNode, YamlValue};

#[derive(Debug)]
pub(crate) struct YamlReadError(Box<(ErrorReason, Option<Place>)>);

#[derive(Debug)]
pub(super) enum ErrorReason {
    /// A custom error from a type, with optional help.
    Message {
        message: String,
        help: Option<String>,
        kind: DiagnosticKind,
    },
    Mismatch {
        expected: String,
        found: String,
    },
    /// A required key is missing.
    Missing(&'static str),
    /// A mapping has none of the keys that select an enum variant.
    MissingVariant(&'static [&'static str]),
    /// A consequence of another error; not reported.
    Cascaded,
    /// The only errors are unknown keys, which are already recorded. The next deserialization pass
    /// skips them.
    Noted,
}

#[derive(Debug)]
pub(super) struct Place {
    pub(super) node: *const YamlNode,
    pub(super) line: u32,
    pub(super) path: KeyPath,
}

impl YamlReadError {
    pub(super) fn new(what: ErrorReason) -> Self {
        Self(Box::new((what, None)))
    }

    pub(super) fn from_message(message: String) -> Self {
        Self::new(ErrorReason::Message { message, help: None, kind: DiagnosticKind::Other })
    }

    pub(super) fn mismatch(node: &YamlNode, expected: &str) -> Self {
        let found = match &node.value {
            YamlValue::Text(text) => format!("{text:?}"),
            YamlValue::Number(text) => format!("the number {text}"),
            YamlValue::Bool(truth) => format!("`{truth}`"),
            value => value.kind().to_owned(),
        };
        let expected = expected.to_owned();
        Self::new(ErrorReason::Mismatch { expected, found })
    }

    pub(super) fn unknown_word(text: &str, known: &'static [&'static str]) -> Self {
        let help = match nearest(text, known) {
            Some(near) => format!("did you mean `{near}`?"),
            None => format!("write {}", one_of(known)),
        };
        let message = format!("`{text}` is not a valid value");
        let kind = DiagnosticKind::InvalidValue { value: text.to_owned() };
        Self::new(ErrorReason::Message { message, help: Some(help), kind })
    }

    /// Sets the rejected scalar of a custom error.
    pub(super) fn with_value(mut self, text: &str) -> Self {
        if let ErrorReason::Message { kind, .. } = &mut self.0.0 {
            *kind = DiagnosticKind::InvalidValue { value: text.to_owned() };
        }
        self
    }

    /// Makes a custom error the reason why the input is not supported.
    pub(super) fn into_unsupported(mut self) -> Self {
        if let ErrorReason::Message { message, kind, .. } = &mut self.0.0 {
            (*message, *kind) = (format!("not supported: {message}"), DiagnosticKind::Unsupported);
        }
        self
    }

    /// Sets the error's location if it has none. Suppresses an error that occurs only because an
    /// invalid entry was skipped.
    pub(super) fn at(mut self, reader: &NodeReader<'_, '_>) -> Self {
        let (what, place) = &mut *self.0;
        if place.is_some() {
            return self;
        }
        let follows = match what {
            ErrorReason::Message { .. } | ErrorReason::MissingVariant(_) => {
                lacks_something(reader, reader.node)
            }
            ErrorReason::Missing(field) => lacks(reader, field),
            _ => false,
        };
        if follows {
            *what = ErrorReason::Cascaded;
        }
        *place = Some(Place { node: reader.node, line: reader.line, path: reader.path() });
        self
    }

    /// Rewords an error for an enum variant that is written as just a name, without its fields.
    /// Clears the error's location so that the name's location is used.
    pub(super) fn for_bare_variant(self, word: &str) -> Self {
        let (what, _) = *self.0;
        Self::new(match what {
            ErrorReason::Missing(field) => ErrorReason::Message {
                message: format!("`{word}` needs `{field}`"),
                help: Some(format!("write `{word}: {{{field}: …}}`")),
                kind: DiagnosticKind::Other,
            },
            what => what,
        })
    }

    /// Returns the reason and location, or `None` if the error is already recorded.
    pub(super) fn into_parts(self) -> Option<(ErrorReason, Place)> {
        match *self.0 {
            (ErrorReason::Noted, _) | (_, None) => None,
            (what, Some(place)) => Some((what, place)),
        }
    }

    fn is_of(&self, node: &YamlNode) -> bool {
        matches!(&self.0.1, Some(place) if std::ptr::eq(place.node, node))
    }

    /// Combines the errors of both `Either` types if neither is a close match for `node`.
    pub(super) fn or(&self, other: &Self, node: &YamlNode) -> Option<Self> {
        if !self.is_of(node) || !other.is_of(node) {
            return None;
        }
        match (&self.0.0, &other.0.0) {
            (
                ErrorReason::Mismatch { expected, found },
                ErrorReason::Mismatch { expected: or, .. },
            ) => {
                let expected =
                    if expected == or { expected.clone() } else { format!("{expected} or {or}") };
                let found = found.clone();
                Some(Self::new(ErrorReason::Mismatch { expected, found }))
            }
            (ErrorReason::Missing(one), ErrorReason::Missing(other)) if one != other => {
                Some(Self::from_message(format!("`{one}` or `{other}` is missing")))
            }
            _ => None,
        }
    }

    /// Returns how badly a type matches `node`: the number of errors, or `usize::MAX` for the wrong
    /// kind of node.
    pub(super) fn weight(&self, node: &YamlNode, noted: &WithdrawnNotes) -> usize {
        match &self.0.0 {
            ErrorReason::Mismatch { .. } if self.is_of(node) => usize::MAX,
            ErrorReason::Noted => noted.len(),
            _ => noted.len() + 1,
        }
    }
}

/// Returns true if `field`, or a probable misspelling of it, was skipped because of an earlier
/// error.
fn lacks(reader: &NodeReader<'_, '_>, field: &str) -> bool {
    let YamlValue::Map(entries) = &reader.node.value else {
        return false;
    };
    let mut entries = entries.iter();
    entries
        .any(|(key, node)| reader.notes.is_left_out(node) && nearest(&key.text, [field]).is_some())
}

fn lacks_something(reader: &NodeReader<'_, '_>, node: &YamlNode) -> bool {
    let is_out = |node: &YamlNode| reader.notes.is_left_out(node) || lacks_something(reader, node);
    match &node.value {
        YamlValue::List(items) => items.iter().any(is_out),
        YamlValue::Map(entries) => entries.iter().any(|(_, node)| is_out(node)),
        _ => false,
    }
}

/// Formats a list of alternatives: ``one of `a`, `b` and `c` ``.
pub(super) fn one_of(words: &[&str]) -> String {
    match words {
        [] => "nothing".to_owned(),
        [one] => format!("`{one}`"),
        [most @ .., last] => format!("one of `{}` and `{last}`", most.join("`, `")),
    }
}

impl fmt::Display for YamlReadError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}", self.0.0)
    }
}

impl std::error::Error for YamlReadError {}

/// The first line of a custom error is its message. Any further lines are shown as a hint on how to
/// fix it.
impl serde::de::Error for YamlReadError {
    fn custom<T: fmt::Display>(message: T) -> Self {
        let message = message.to_string();
        let (message, help) = match message.split_once('\n') {
            Some((message, help)) => (message.to_owned(), Some(help.to_owned())),
            None => (message, None),
        };
        Self::new(ErrorReason::Message { message, help, kind: DiagnosticKind::Other })
    }

    fn invalid_type(found: Unexpected<'_>, expected: &dyn Expected) -> Self {
        let found = match found {
            Unexpected::Bool(truth) => format!("`{truth}`"),
            Unexpected::Unsigned(number) => format!("the number {number}"),
            Unexpected::Signed(number) => format!("the number {number}"),
            Unexpected::Float(number) => format!("the number {number}"),
            Unexpected::Str(text) => format!("{text:?}"),
            Unexpected::Unit | Unexpected::Option => "nothing".to_owned(),
            Unexpected::Seq => "a list".to_owned(),
            Unexpected::Map => "a mapping".to_owned(),
            other => other.to_string(),
        };
        let expected = describe_expected(expected.to_string());
        Self::new(ErrorReason::Mismatch { expected, found })
    }

    fn invalid_value(found: Unexpected<'_>, expected: &dyn Expected) -> Self {
        Self::invalid_type(found, expected)
    }

    fn invalid_length(length: usize, expected: &dyn Expected) -> Self {
        let expected = describe_expected(expected.to_string());
        Self::from_message(format!("expected {expected}, found {length} of them"))
    }

    fn missing_field(field: &'static str) -> Self {
        Self::new(ErrorReason::Missing(field))
    }

    fn duplicate_field(field: &'static str) -> Self {
        Self::from_message(format!("`{field}` is set twice, under different names"))
    }
}

/// Replaces Rust type names in serde's "expected" text with YAML terms.
fn describe_expected(expected: String) -> String {
    let plain = match expected.as_str() {
        "u8" => "a whole number from 0 to 255",
        "u16" => "a whole number from 0 to 65535",
        "u32" | "u64" | "u128" | "usize" => "a whole number, 0 or more",
        "i8" | "i16" | "i32" | "i64" | "i128" | "isize" => "a whole number",
        "f32" | "f64" => "a number",
        "a boolean" => "`true` or `false`",
        "a sequence" => "a list",
        "a map" => "a mapping",
        "unit" => "nothing",
        text if text.starts_with("struct ") => "a mapping",
        text if text.starts_with("a tuple") || text.starts_with("tuple") => "a list of this length",
        _ => return expected,
    };
    plain.to_owned()
}
