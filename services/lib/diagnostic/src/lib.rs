//! Errors in user input, with file, line and help text, and spelling suggestions.
//!
//! All configuration parsers return these types, so errors have a uniform format and a location.

// `squall-host` re-exports this crate as public API.
#![warn(missing_docs)]

mod key_path;

use std::fmt;
use std::sync::Arc;

pub use key_path::{KeyPath, PathSegment};

/// A location in a user's file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Origin {
    /// The file's path as shown to the user.
    pub file: Arc<str>,
    /// The 1-based line number, or 0 for the whole file.
    pub line: u32,
}

impl Origin {
    /// Creates a location from a file and a line number.
    pub fn new(file: impl Into<Arc<str>>, line: u32) -> Self {
        Self { file: file.into(), line }
    }
}

impl fmt::Display for Origin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.line {
            0 => write!(f, "{}", self.file),
            line => write!(f, "{}:{line}", self.file),
        }
    }
}

/// An error or warning about user input.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Diagnostic {
    /// The location; `None` for the command line and the environment.
    pub origin: Option<Origin>,
    /// What is wrong, including the name of the directive, field or value.
    pub message: String,
    /// How to fix the problem.
    pub help: Option<String>,
    /// The kind of problem.
    pub kind: DiagnosticKind,
    /// The path of the key or value in its document; empty for the root, or if it is not recorded.
    pub path: KeyPath,
}

/// The kinds of [`Diagnostic`] that callers treat differently.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DiagnosticKind {
    /// The file is not valid YAML.
    InvalidYaml,
    /// A mapping outside a Kubernetes object has a key that its type does not define. The key is the
    /// last segment of [`Diagnostic::path`].
    UnknownKey {
        /// The valid key with the closest spelling, if any is close enough.
        similar: Option<&'static str>,
    },
    /// A mapping has none of the keys that select a variant of its type.
    MissingVariant,
    /// A scalar was rejected with a message specific to its type.
    InvalidValue {
        /// The scalar's text. It may contain a secret, so masking a diagnostic clears it.
        value: String,
    },
    /// The real program accepts the input, but Squall does not support it.
    Unsupported,
    /// Any other problem.
    Other,
}

impl Diagnostic {
    /// Creates a diagnostic with a location.
    pub fn at(origin: Origin, message: impl Into<String>) -> Self {
        Self { origin: Some(origin), ..Self::new(message) }
    }

    /// Creates a diagnostic without a location.
    pub fn new(message: impl Into<String>) -> Self {
        Self {
            origin: None,
            message: message.into(),
            help: None,
            kind: DiagnosticKind::Other,
            path: KeyPath::default(),
        }
    }

    /// Sets the key path, and prefixes the message with it unless it is empty.
    #[must_use]
    pub fn with_path(mut self, path: KeyPath) -> Self {
        if !path.is_empty() {
            self.message = format!("{path}: {}", self.message);
        }
        self.path = path;
        self
    }

    /// Returns true if the kind is [`DiagnosticKind::Unsupported`].
    #[must_use]
    pub fn is_unsupported(&self) -> bool {
        self.kind == DiagnosticKind::Unsupported
    }

    /// Marks the input as valid for the real program but unsupported by Squall.
    #[must_use]
    pub fn unsupported(mut self) -> Self {
        self.kind = DiagnosticKind::Unsupported;
        self
    }

    /// Sets the help text.
    #[must_use]
    pub fn help(mut self, help: impl Into<String>) -> Self {
        self.help = Some(help.into());
        self
    }

    /// Appends another suggestion to the help text.
    pub fn add_help(&mut self, more: &str) {
        let help = self.help.take().map(|help| help + "; ");
        self.help = Some(help.unwrap_or_default() + more);
    }

    /// Replaces the help text with "did you mean …?" if a word in `known` is similar to `wrong`.
    #[must_use]
    pub fn suggest<'k, K: AsRef<str> + ?Sized + 'k>(
        self,
        wrong: &str,
        known: impl IntoIterator<Item = &'k K>,
    ) -> Self {
        match nearest(wrong, known) {
            Some(near) => self.help(format!("did you mean `{near}`?")),
            None => self,
        }
    }
}

/// Maximum length of a word that gets spelling suggestions. Computing the edit distance takes
/// quadratic time.
const WORD_BYTES_MAX: usize = 128;

/// Returns the word in `known` that is closest to `wrong`, if it is close enough to be a typo.
pub fn nearest<'k, K: AsRef<str> + ?Sized + 'k>(
    wrong: &str,
    known: impl IntoIterator<Item = &'k K>,
) -> Option<&'k str> {
    if wrong.len() > WORD_BYTES_MAX {
        return None;
    }
    let (slips, word) = known
        .into_iter()
        .map(AsRef::as_ref)
        .filter(|word| word.len() <= WORD_BYTES_MAX)
        .map(|word| (strsim::osa_distance(wrong, word), word))
        .min()?;
    (slips <= 1 + word.len() / 4).then_some(word)
}

/// Returns true if the words differ by one insertion, deletion, substitution or transposition.
#[must_use]
pub fn is_typo(wrong: &str, word: &str) -> bool {
    wrong.len() <= WORD_BYTES_MAX && strsim::osa_distance(wrong, word) == 1
}

impl fmt::Display for Diagnostic {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(origin) = &self.origin {
            write!(f, "{origin}: ")?;
        }
        write!(f, "{}", self.message)?;
        match &self.help {
            Some(help) => write!(f, "\n    help: {help}"),
            None => Ok(()),
        }
    }
}

impl std::error::Error for Diagnostic {}

/// A non-empty list of diagnostics.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{}", .0.iter().map(ToString::to_string).collect::<Vec<_>>().join("\n"))]
pub struct Diagnostics(pub Vec<Diagnostic>);

impl From<Diagnostic> for Diagnostics {
    fn from(diagnostic: Diagnostic) -> Self {
        Self(vec![diagnostic])
    }
}

impl Diagnostics {
    /// Converts a list of diagnostics to a result.
    ///
    /// # Errors
    ///
    /// Returns the diagnostics unless the list is empty.
    pub fn check(list: Vec<Diagnostic>) -> Result<(), Self> {
        if list.is_empty() { Ok(()) } else { Err(Self(list)) }
    }

    /// Returns true if all diagnostics are about unsupported features, so the real program may
    /// accept the input.
    pub fn all_unsupported(&self) -> bool {
        self.0.iter().all(Diagnostic::is_unsupported)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn closest_known_word_is_suggested_for_typo() {
        let known = ["image", "ports", "environment"];
        assert_eq!(nearest("imgae", &known), Some("image"));
        assert_eq!(nearest("port", &known), Some("ports"));
        assert_eq!(nearest("enviroment", &known), Some("environment"));
        assert_eq!(nearest("foo", &known), None);
        assert_eq!(nearest(&"x".repeat(1 << 20), &known), None);
    }
}
