//! Errors that apply to many directives.

use squall_host::Diagnostic;

use super::directives;
use crate::syntax::Directive;

pub(super) fn duplicate(d: &Directive) -> Diagnostic {
    d.error(format!("\"{}\" directive is duplicate", d.name)).help("keep one of them in this block")
}

pub(super) fn wrong_count(d: &Directive) -> Diagnostic {
    let name = &d.name;
    let wrong = d.error(format!("invalid number of arguments in \"{name}\" directive"));
    let mut words = d.args.iter();
    match words.find(|word| directives::find(word).is_some()) {
        Some(next) => wrong.help(format!("is a \";\" missing before \"{next}\"?")),
        None => wrong,
    }
}

pub(super) fn invalid(d: &Directive, word: &str) -> Diagnostic {
    let name = &d.name;
    d.error(format!("invalid value \"{word}\" in \"{name}\" directive"))
}

/// Builds the error for an unsupported argument of a supported directive.
pub(super) fn unsupported(d: &Directive, what: &str) -> Diagnostic {
    let name = &d.name;
    d.error(format!("the nginx emulator does not support \"{name} {what}\""))
        .unsupported()
        .help("without it, the run does not cover its behaviour")
}
