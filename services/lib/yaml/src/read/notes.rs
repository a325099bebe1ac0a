//! The errors recorded so far, and the nodes to exclude from the next pass.

use std::cell::{Cell, RefCell};
use std::sync::Arc;

use squall_diagnostic::{Diagnostic, DiagnosticKind, KeyPath, Origin};

use super::NodeReader;
use super::error::{ErrorReason, YamlReadError, one_of};
use crate::tree::YamlNode;

pub(crate) struct ReadNotes<'a> {
    file: &'a Arc<str>,
    subject: &'a str,
    /// The path of the node at which deserialization starts.
    pub(super) root_path: KeyPath,
    pub(super) is_strict: bool,
    found: RefCell<Vec<Diagnostic>>,
    /// Invalid nodes that later passes skip, identified by address. Addresses are stable because
    /// the tree is not modified while it is read.
    left_out: RefCell<Vec<*const YamlNode>>,
    has_errors: Cell<bool>,
    without_effect: RefCell<Vec<(String, Origin)>>,
}

/// The errors and skipped nodes that [`ReadNotes::roll_back`] removed.
pub(super) struct WithdrawnNotes {
    found: Vec<Diagnostic>,
    left_out: Vec<*const YamlNode>,
}

impl WithdrawnNotes {
    pub(super) fn is_empty(&self) -> bool {
        self.found.is_empty()
    }

    pub(super) fn len(&self) -> usize {
        self.found.len()
    }
}

impl<'a> ReadNotes<'a> {
    pub(crate) fn new(
        file: &'a Arc<str>,
        subject: &'a str,
        root_path: KeyPath,
        is_strict: bool,
    ) -> Self {
        Self {
            file,
            subject,
            root_path,
            is_strict,
            found: RefCell::default(),
            left_out: RefCell::default(),
            has_errors: Cell::new(false),
            without_effect: RefCell::default(),
        }
    }

    pub(crate) fn into_found(self) -> Vec<Diagnostic> {
        self.found.into_inner()
    }

    /// Takes the path and location of every ignored key.
    pub(crate) fn take_without_effect(&self) -> Vec<(String, Origin)> {
        self.without_effect.take()
    }

    /// Records an ignored key once, even across several passes.
    pub(super) fn without_effect(&self, entry: &NodeReader<'_, '_>) {
        let key = (entry.path().to_string(), Origin::new(self.file.clone(), entry.line));
        let mut known = self.without_effect.borrow_mut();
        if !known.contains(&key) {
            known.push(key);
        }
    }

    /// Returns true if there were errors other than unknown keys.
    pub(super) fn has_errors(&self) -> bool {
        self.has_errors.get()
    }

    pub(super) fn is_left_out(&self, node: &YamlNode) -> bool {
        self.left_out.borrow().contains(&std::ptr::from_ref(node))
    }

    /// Records an error and marks its node to be skipped. Returns true if another deserialization
    /// pass can make progress.
    pub(super) fn record_error(&self, error: YamlReadError, root: &YamlNode) -> bool {
        let Some((what, place)) = error.into_parts() else {
            return true;
        };
        self.has_errors.set(true);
        if let Some(diagnostic) = what.into_diagnostic() {
            self.push_diagnostic(place.line, place.path, diagnostic);
        }
        let is_left =
            !std::ptr::eq(place.node, root) && !self.left_out.borrow().contains(&place.node);
        self.left_out.borrow_mut().push(place.node);
        is_left
    }

    pub(super) fn unknown(
        &self,
        entry: &NodeReader<'_, '_>,
        similar: Option<&'static str>,
        help: String,
    ) {
        let (kind, message) = if self.is_strict {
            // kubectl's message.
            (DiagnosticKind::Other, "unknown field")
        } else {
            (DiagnosticKind::UnknownKey { similar }, "unknown key")
        };
        let diagnostic = Diagnostic { kind, ..Diagnostic::new(message) };
        self.push_diagnostic(entry.line, entry.path(), diagnostic.help(help));
        self.left_out.borrow_mut().push(entry.node);
    }

    fn push_diagnostic(&self, line: u32, path: KeyPath, diagnostic: Diagnostic) {
        let mut diagnostic = diagnostic.with_path(path);
        if !self.subject.is_empty() {
            diagnostic.message = format!("{}: {}", self.subject, diagnostic.message);
        }
        diagnostic.origin = Some(Origin::new(self.file.clone(), line));
        self.found.borrow_mut().push(diagnostic);
    }

    /// Returns a checkpoint for [`ReadNotes::roll_back`].
    pub(super) fn checkpoint(&self) -> (usize, usize) {
        (self.found.borrow().len(), self.left_out.borrow().len())
    }

    /// Removes and returns everything recorded since a checkpoint.
    pub(super) fn roll_back(&self, (found, left_out): (usize, usize)) -> WithdrawnNotes {
        WithdrawnNotes {
            found: self.found.borrow_mut().split_off(found),
            left_out: self.left_out.borrow_mut().split_off(left_out),
        }
    }

    pub(super) fn restore(&self, noted: WithdrawnNotes) {
        self.found.borrow_mut().extend(noted.found);
        self.left_out.borrow_mut().extend(noted.left_out);
    }
}

impl ErrorReason {
    /// Returns a diagnostic without a location, or `None` if the error is not to be reported.
    fn into_diagnostic(self) -> Option<Diagnostic> {
        let (kind, message, help) = match self {
            Self::Message { message, help, kind } => (kind, message, help),
            Self::Mismatch { expected, found } => {
                let is_bare =
                    expected == "a string" && !found.starts_with("a ") && found != "nothing";
                let help = is_bare.then(|| "put it in quotes".to_owned());
                (DiagnosticKind::Other, format!("expected {expected}, found {found}"), help)
            }
            Self::Missing(key) => (DiagnosticKind::Other, format!("`{key}` is missing"), None),
            Self::MissingVariant(keys) => {
                (DiagnosticKind::MissingVariant, format!("{} is missing", one_of(keys)), None)
            }
            Self::Cascaded | Self::Noted => return None,
        };
        Some(Diagnostic { help, kind, ..Diagnostic::new(message) })
    }
}
