//! User-defined variables and the templates that reference them.
//!
//! A variable may be used before its definition, so it gets a slot on first use, and undefined
//! variables are reported at the end.

use std::sync::Arc;

use squall_host::{Diagnostic, Origin};

use crate::template::{self, VariableTemplate, VariableTemplatePart};
use crate::variables::{self, RequestVariable};

/// The source of a user-defined variable's value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum VariableDefinition {
    /// Assigned during the request by `set` or a named capture.
    Assigned,
    /// A value from one `set` directive, with the variable's slot index.
    Set(usize),
    /// Computed by the `map` with this index.
    Map(usize),
}

#[derive(Clone, Debug)]
pub(crate) struct VariableSlot {
    pub(crate) name: Arc<str>,
    pub(crate) definition: Option<VariableDefinition>,
    first_use: Origin,
}

#[derive(Debug, Default)]
pub(crate) struct VariableNames {
    pub(crate) slots: Vec<VariableSlot>,
    pub(crate) keeps_reply_headers: bool,
    /// Each value that a `set` or `map` directive can assign, with the variable's definition and
    /// the value's location.
    pub(crate) values: Vec<(VariableDefinition, VariableTemplate, Origin)>,
}

impl VariableNames {
    /// Parses text that may contain variables.
    pub(crate) fn template(
        &mut self,
        text: &str,
        at: &Origin,
    ) -> Result<VariableTemplate, Diagnostic> {
        template::parse(text, |name| self.variable(name, at)).map_err(|message| {
            Diagnostic::at(at.clone(), message).help(
                "a variable is written $name or ${name}; nginx has no escape for a plain \"$\"",
            )
        })
    }

    fn variable(&mut self, name: &str, at: &Origin) -> RequestVariable {
        match variables::builtin(name) {
            Some(variable) => {
                self.keeps_reply_headers |= matches!(
                    variable,
                    RequestVariable::SentHeader(_) | RequestVariable::UpstreamHeader(_)
                );
                variable
            }
            None => RequestVariable::Slot(self.slot(name, at)),
        }
    }

    fn slot(&mut self, name: &str, at: &Origin) -> usize {
        let known = self.slots.iter().position(|slot| &*slot.name == name);
        known.unwrap_or_else(|| {
            self.slots.push(VariableSlot {
                name: name.into(),
                definition: None,
                first_use: at.clone(),
            });
            self.slots.len() - 1
        })
    }

    /// Defines a variable and returns its slot. `word` includes the dollar sign.
    pub(crate) fn define(
        &mut self,
        word: &str,
        definition: VariableDefinition,
        at: &Origin,
    ) -> Result<usize, Diagnostic> {
        let Some(name) = word.strip_prefix('$').filter(|name| !name.is_empty()) else {
            let message = format!("invalid variable name \"{word}\"");
            return Err(Diagnostic::at(at.clone(), message).help("write it with a leading \"$\""));
        };
        self.define_bare(name, definition, at)
    }

    /// Like [`VariableNames::define`], for a name without a dollar sign, such as a named capture.
    pub(crate) fn define_bare(
        &mut self,
        name: &str,
        definition: VariableDefinition,
        at: &Origin,
    ) -> Result<usize, Diagnostic> {
        let name = name.to_ascii_lowercase();
        if variables::builtin(&name).is_some() {
            let message = format!("the duplicate \"{name}\" variable");
            return Err(Diagnostic::at(at.clone(), message)
                .help("nginx itself defines this variable; choose another name"));
        }
        let slot = self.slot(&name, at);
        self.slots[slot].definition = Some(definition);
        Ok(slot)
    }

    /// Returns the literal prefixes that a variable at the start of `template` can expand to, with
    /// their locations.
    pub(crate) fn possible_prefixes<'a>(
        &'a self,
        template: &'a VariableTemplate,
    ) -> impl Iterator<Item = (&'a str, &'a Origin)> {
        let slot = match template.parts().first() {
            Some(VariableTemplatePart::Variable(RequestVariable::Slot(slot))) => Some(*slot),
            _ => None,
        };
        let map = slot.and_then(|slot| self.slots[slot].definition.clone());
        let values = self.values.iter().filter(move |(given, ..)| match given {
            VariableDefinition::Set(given) => Some(*given) == slot,
            given => Some(given) == map.as_ref(),
        });
        values.filter_map(|(_, value, origin)| match value.parts().first() {
            Some(VariableTemplatePart::Text(text)) => Some((&**text, origin)),
            _ => None,
        })
    }

    /// Returns an error for each variable that is used but never defined.
    pub(crate) fn undefined(&self) -> impl Iterator<Item = Diagnostic> {
        let (defined, missing): (Vec<&VariableSlot>, Vec<&VariableSlot>) =
            self.slots.iter().partition(|slot| slot.definition.is_some());
        missing.into_iter().map(move |slot| {
            let own = defined.iter().map(|slot| &*slot.name);
            let known = own.chain(variables::names());
            let message = format!("unknown \"{}\" variable", slot.name);
            Diagnostic::at(slot.first_use.clone(), message)
                .help("define it with \"set\" or \"map\", or correct its name")
                .suggest(&slot.name, known)
        })
    }
}
