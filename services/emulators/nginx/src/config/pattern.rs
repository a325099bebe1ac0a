//! Compiles the regular expressions in the configuration.

use regex::{Regex, RegexBuilder};
use squall_host::{Diagnostic, Origin};

use super::names::{VariableDefinition, VariableNames};
use crate::variables::RequestVariable;

/// Maximum compiled size of a regular expression in bytes, so that a malicious file cannot exhaust
/// memory.
const COMPILED_BYTES_MAX: usize = 1 << 20;

/// A regular expression and the variables that its named captures set.
#[derive(Clone, Debug)]
pub(crate) struct CapturePattern {
    pub(crate) regex: Regex,
    /// Pairs of capture group index and variable slot.
    pub(crate) named: Vec<(usize, usize)>,
}

impl CapturePattern {
    /// Returns the capture group of this pattern that `variable` refers to, if any.
    pub(crate) fn group(&self, variable: &RequestVariable) -> Option<usize> {
        match variable {
            RequestVariable::Capture(at) => Some(usize::from(*at)),
            RequestVariable::Slot(slot) => {
                let named = self.named.iter().find(|(_, named)| named == slot);
                named.map(|(group, _)| *group)
            }
            _ => None,
        }
    }
}

/// Compiles a regular expression that nginx would pass to PCRE.
pub(super) fn compile(
    names: &mut VariableNames,
    text: &str,
    ignore_case: bool,
    at: &Origin,
) -> Result<CapturePattern, Diagnostic> {
    let built = RegexBuilder::new(text)
        .case_insensitive(ignore_case)
        .size_limit(COMPILED_BYTES_MAX)
        .build();
    let regex = built.map_err(|error| {
        let reason = error.to_string();
        let reason = reason.lines().last().unwrap_or_default();
        let message = format!("the nginx emulator cannot compile the regular expression \"{text}\": {reason}");
        Diagnostic::at(at.clone(), message)
            .unsupported()
            .help("PCRE look-around and backreferences are not supported; rewrite the expression without them")
    })?;
    let mut named = Vec::new();
    for (number, name) in regex.capture_names().enumerate() {
        if let Some(name) = name {
            named.push((number, names.define_bare(name, VariableDefinition::Assigned, at)?));
        }
    }
    Ok(CapturePattern { regex, named })
}
