//! A complaint about a user's input: what is wrong, in which file and line, and what to do; and the known word that a
//! misspelt one is meant for.
//!
//! Every reader of a configuration file answers with these, so that one printer serves all and no
//! message lacks its place.

use std::fmt;
use std::sync::Arc;

/// A place in a user's file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Origin {
    /// The file, as the user would open it.
    pub file: Arc<str>,
    /// The line, from 1; 0 stands for the file as a whole.
    pub line: u32,
}

impl Origin {
    /// A line of a file.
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

/// One complaint.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Diagnostic {
    /// Where; `None` for the command line and the environment.
    pub origin: Option<Origin>,
    /// What is wrong, naming the directive, field or value.
    pub message: String,
    /// What to do about it.
    pub help: Option<String>,
    /// Whether the real program takes it, and Squall's double of that program does not.
    pub is_unplayed: bool,
}

impl Diagnostic {
    /// A complaint about a place in a file.
    pub fn at(origin: Origin, message: impl Into<String>) -> Self {
        Self { origin: Some(origin), ..Self::new(message) }
    }

    /// A complaint about no file in particular.
    pub fn new(message: impl Into<String>) -> Self {
        Self { origin: None, message: message.into(), help: None, is_unplayed: false }
    }

    /// Says that nothing is wrong with the input: the real program takes it, and its double does not.
    #[must_use]
    pub fn unplayed(mut self) -> Self {
        self.is_unplayed = true;
        self
    }

    /// Adds what to do about it.
    #[must_use]
    pub fn help(mut self, help: impl Into<String>) -> Self {
        self.help = Some(help.into());
        self
    }

    /// Adds another thing that can be done about it.
    pub fn add_help(&mut self, more: &str) {
        let help = self.help.take().map(|help| help + "; ");
        self.help = Some(help.unwrap_or_default() + more);
    }

    /// Asks whether a known word was meant, instead of other help, if one is near to the wrong one.
    #[must_use]
    pub fn meant<'k, K: AsRef<str> + ?Sized + 'k>(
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

/// Longer words are not slips of the finger; comparing costs the product of two lengths.
const WORD_BYTES_MAX: usize = 128;

/// The known word that a wrong one is most likely meant for.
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

/// Whether a word is one slip of the finger away from another one: a letter too many, missing, wrong or in the wrong place.
#[must_use]
pub fn is_slip(wrong: &str, word: &str) -> bool {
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

/// All that is wrong with an input; never empty.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{}", .0.iter().map(ToString::to_string).collect::<Vec<_>>().join("\n"))]
pub struct Diagnostics(pub Vec<Diagnostic>);

impl From<Diagnostic> for Diagnostics {
    fn from(diagnostic: Diagnostic) -> Self {
        Self(vec![diagnostic])
    }
}

impl Diagnostics {
    /// `Ok` when nothing is wrong.
    pub fn check(list: Vec<Diagnostic>) -> Result<(), Self> {
        if list.is_empty() { Ok(()) } else { Err(Self(list)) }
    }

    /// Whether the real program takes all of it, so that it can play what its double does not.
    pub fn are_unplayed(&self) -> bool {
        self.0.iter().all(|one| one.is_unplayed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_slip_of_the_finger_finds_its_word() {
        let known = ["image", "ports", "environment"];
        assert_eq!(nearest("imgae", &known), Some("image"));
        assert_eq!(nearest("port", &known), Some("ports"));
        assert_eq!(nearest("enviroment", &known), Some("environment"));
        assert_eq!(nearest("foo", &known), None);
        assert_eq!(nearest(&"x".repeat(1 << 20), &known), None);
    }
}
