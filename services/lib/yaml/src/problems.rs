//! Collects all errors in a file so that they can be reported together.

use std::fmt;
use std::sync::Arc;

use serde::de::DeserializeOwned;
use squall_diagnostic::nearest;
use squall_diagnostic::{Diagnostic, Diagnostics, KeyPath, Origin};

use crate::parse::parse;
use crate::read::{ReadNotes, read_all};
use crate::tree::YamlNode;

/// An error message for a value, with optional help. Any `Display` type converts into one without
/// help. The default produces the generic "expected …, found …" message.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct InvalidValue {
    pub message: String,
    /// How to fix the value; may be empty.
    pub help: String,
}

impl InvalidValue {
    /// Creates an error with a message and help text.
    pub fn new(message: impl Into<String>, help: impl Into<String>) -> Self {
        Self { message: message.into(), help: help.into() }
    }
}

// This blanket impl is possible only because the type itself does not implement `Display`.
impl<E: fmt::Display> From<E> for InvalidValue {
    fn from(error: E) -> Self {
        Self::new(error.to_string(), "")
    }
}

/// The errors found so far in one file.
#[derive(Clone, Debug)]
pub struct FileProblems {
    file: Arc<str>,
    list: Vec<Diagnostic>,
    without_effect: Vec<(String, Origin)>,
}

impl FileProblems {
    pub fn new(file: impl Into<Arc<str>>) -> Self {
        Self { file: file.into(), list: Vec::new(), without_effect: Vec::new() }
    }

    pub fn file(&self) -> &Arc<str> {
        &self.file
    }

    /// Deserializes a tree from this file as a `T` and records all errors.
    ///
    /// Invalid entries are omitted from the result, which is `None` if nothing valid remains. To
    /// avoid cascading errors, run cross-field checks only if [`FileProblems::is_empty`].
    pub fn read<T: DeserializeOwned>(&mut self, node: &YamlNode) -> Option<T> {
        self.read_with_path(KeyPath::default(), node)
    }

    /// Like [`FileProblems::read`], for the subtree at `path`.
    pub fn read_with_path<T: DeserializeOwned>(
        &mut self,
        path: KeyPath,
        node: &YamlNode,
    ) -> Option<T> {
        let notes = ReadNotes::new(&self.file, "", path, false);
        let value = read_all(node, &notes);
        self.without_effect.extend(notes.take_without_effect());
        self.list.extend(notes.into_found());
        value
    }

    /// Returns the path and location of every ignored key; see
    /// [`WithoutEffect`](crate::WithoutEffect).
    pub fn without_effect(&self) -> &[(String, Origin)] {
        &self.without_effect
    }

    /// Records an error at `line`.
    pub fn add(&mut self, line: u32, error: impl Into<InvalidValue>) {
        self.add_with_path(line, KeyPath::default(), error);
    }

    /// Records an error at `line` about the value at `path`, which prefixes the message.
    pub fn add_with_path(&mut self, line: u32, path: KeyPath, error: impl Into<InvalidValue>) {
        let InvalidValue { message, help } = error.into();
        let problem = Diagnostic::at(Origin::new(self.file.clone(), line), message).with_path(path);
        self.list.push(if help.is_empty() { problem } else { problem.help(help) });
    }

    /// Records an error with help text at `line`.
    pub fn add_with_help(
        &mut self,
        line: u32,
        message: impl Into<String>,
        help: impl Into<String>,
    ) {
        self.add(line, InvalidValue::new(message, help));
    }

    /// Returns the result's value, or records its error at `line`.
    pub fn check<T, E: Into<InvalidValue>>(
        &mut self,
        line: u32,
        result: Result<T, E>,
    ) -> Option<T> {
        result.map_err(|error| self.add(line, error)).ok()
    }

    /// Returns the result's value, or records its diagnostics, which may refer to another file.
    pub fn take<T, E: Into<Diagnostics>>(&mut self, result: Result<T, E>) -> Option<T> {
        result.map_err(|wrong| self.extend(wrong)).ok()
    }

    /// Records diagnostics that already have a location, for example in another file.
    pub fn extend(&mut self, others: impl Into<Diagnostics>) {
        self.list.extend(others.into().0);
    }

    pub fn is_empty(&self) -> bool {
        self.list.is_empty()
    }

    /// Returns `value` if no errors were recorded.
    ///
    /// # Errors
    ///
    /// Returns all errors, with this file's first and in line order.
    pub fn finish<T>(mut self, value: Option<T>) -> Result<T, Diagnostics> {
        let line = |problem: &Diagnostic| match &problem.origin {
            Some(origin) if origin.file == self.file => origin.line,
            _ => u32::MAX,
        };
        self.list.sort_by_key(line);
        match value {
            Some(value) if self.list.is_empty() => Ok(value),
            _ => Err(Diagnostics(self.list)),
        }
    }
}

/// Returns "did you mean …?" if a word in `known` is similar to `wrong`, and otherwise lists all of
/// them.
pub fn suggestion(wrong: &str, known: &[impl AsRef<str>]) -> String {
    match nearest(wrong, known) {
        Some(name) => format!("did you mean `{name}`?"),
        None if known.is_empty() => "none are defined".to_owned(),
        None => {
            let all: Vec<&str> = known.iter().map(AsRef::as_ref).collect();
            format!("expected one of: {}", all.join(", "))
        }
    }
}

/// Parses and deserializes text that needs no further validation.
///
/// # Errors
///
/// Returns all syntax and type errors.
pub fn read<T: DeserializeOwned>(file: &str, text: &str) -> Result<T, Diagnostics> {
    let mut problems = FileProblems::new(file);
    let value = problems.read(&parse(file, text)?);
    problems.finish(value)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn suggestion_corrects_typo_or_lists_known_keys() {
        assert_eq!(suggestion("timout", &["rate", "timeout"]), "did you mean `timeout`?");
        assert_eq!(suggestion("colour", &["rate", "timeout"]), "expected one of: rate, timeout");
    }
}
