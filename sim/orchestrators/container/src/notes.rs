//! Diagnostics collected while parsing and planning a system.

use std::cell::RefCell;

use squall_host::{Diagnostic, Diagnostics, Origin};

use crate::resolve::UnavailableImage;

/// Errors, warnings and ignored settings, in the order in which they were found.
#[derive(Debug, Default)]
pub struct PlanningNotes {
    pub problems: RefCell<Vec<Diagnostic>>,
    /// The containers without an image, which share one error.
    pub unavailable: RefCell<Vec<UnavailableImage>>,
    pub warnings: RefCell<Vec<Diagnostic>>,
    /// Settings that are accepted but ignored in simulation.
    pub ignored: RefCell<Vec<(String, Origin)>>,
    /// Differences from the real system that make a simulated run inconclusive.
    pub unsupported: RefCell<Vec<Diagnostic>>,
}

impl PlanningNotes {
    /// Creates a collector that starts with earlier warnings and ignored settings.
    pub fn with_existing(warnings: &[Diagnostic], ignored: &[(String, Origin)]) -> Self {
        Self {
            warnings: warnings.to_vec().into(),
            ignored: ignored.to_vec().into(),
            ..Self::default()
        }
    }

    /// Records an error at a location. `help` suggests a fix and may be empty.
    pub fn report_error(&self, at: &Origin, what: impl Into<String>, help: impl Into<String>) {
        let problem = diagnostic(at, what, help);
        self.problems.borrow_mut().push(problem);
    }

    /// Records a warning about a probably unintended setting. `help` may be empty.
    pub fn warn(&self, at: &Origin, what: impl Into<String>, help: impl Into<String>) {
        let warning = diagnostic(at, what, help);
        self.warnings.borrow_mut().push(warning);
    }

    /// Records a setting that is accepted but ignored in simulation.
    pub fn note_ignored(&self, at: &Origin, what: impl Into<String>) {
        let note = (what.into(), at.clone());
        self.ignored.borrow_mut().push(note);
    }

    /// Fails with all recorded errors, if there are any.
    pub fn check(&self) -> Result<(), Diagnostics> {
        let mut problems = distinct(self.problems.take());
        problems.extend(UnavailableImage::error(&distinct(self.unavailable.take())));
        Diagnostics::check(problems)
    }
}

fn diagnostic(at: &Origin, what: impl Into<String>, help: impl Into<String>) -> Diagnostic {
    Diagnostic {
        help: Some(help.into()).filter(|help| !help.is_empty()),
        ..Diagnostic::at(at.clone(), what)
    }
}

/// Gives a diagnostic that has no source location the location `origin`, and prefixes its message
/// with `name`.
pub fn with_default_origin(diagnostic: Diagnostic, origin: &Origin, name: &str) -> Diagnostic {
    match diagnostic.origin {
        Some(_) => diagnostic,
        None => Diagnostic {
            origin: Some(origin.clone()),
            message: format!("{name}: {}", diagnostic.message),
            ..diagnostic
        },
    }
}

/// Removes duplicates, preserving order. Replicas and YAML anchors produce repeated diagnostics.
pub fn distinct<T: PartialEq>(list: Vec<T>) -> Vec<T> {
    let mut unique = Vec::new();
    for item in list {
        if !unique.contains(&item) {
            unique.push(item);
        }
    }
    unique
}
