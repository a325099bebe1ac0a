//! The state and the error type that all line parsers share.

use squall_host::diagnostic::{Diagnostic, Origin};
use squall_host::launch::{Files, ProgramInfo};

/// The result of parsing a configuration line or argument.
pub(super) type ConfigResult<T = ()> = Result<T, Diagnostic>;

/// Builds the error for `what`, a valid HAProxy feature that the emulator does not support. `lost`
/// describes what goes untested if the user removes the feature from the configuration.
pub(super) fn unsupported(what: &str, lost: &str) -> Diagnostic {
    invalid!("the HAProxy emulator does not support '{what}'")
        .unsupported()
        .help(format!("without it, the run does not cover {lost}"))
}

/// Diagnostics and program info collected while parsing the configuration.
#[derive(Debug)]
pub(crate) struct ParseContext {
    pub(super) files: Files,
    pub(super) at: Origin,
    pub(super) diagnostics: Vec<Diagnostic>,
    pub(super) facts: ProgramInfo,
}

impl ParseContext {
    pub(super) fn new(files: Files) -> Self {
        Self {
            files,
            at: Origin::new("", 0),
            diagnostics: Vec::new(),
            facts: ProgramInfo::default(),
        }
    }

    /// Records an error that prevents HAProxy from starting.
    pub(crate) fn reject(&mut self, origin: &Origin, mut why: Diagnostic) {
        why.origin = Some(origin.clone());
        self.diagnostics.push(why);
    }

    /// Records a warning about a setting that HAProxy accepts but that is probably unintended.
    pub(crate) fn warn(&mut self, origin: &Origin, message: String) {
        let warning = Diagnostic::at(origin.clone(), message);
        self.facts.warnings.push(warning);
    }

    /// Records that the current line has a setting that the emulator accepts but ignores.
    pub(super) fn record_ignored(&mut self, what: impl Into<String>) {
        let entry = (what.into(), self.at.clone());
        self.facts.without_effect.push(entry);
    }

    /// Records an error at the current line.
    pub(super) fn reject_line(&mut self, why: Diagnostic) {
        self.reject(&self.at.clone(), why);
    }
}
