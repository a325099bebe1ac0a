//! Masks a project's secrets, and removes control characters, in everything that Squall outputs.
//!
//! Secrets are collected once, during planning, by their source, form or name. Programs and checks
//! always get the original values: a record is masked after its checks have run, so masking changes
//! neither a verdict nor a trace hash. Reports read only the masked record.
//!
//! | module | contents |
//! |---|---|
//! | `collect` | finds the secrets in a project's files |
//! | `commands` | finds the secrets in the arguments of commands |
//! | `forms` | recognizes secrets by their form |
//! | `http` | masks the credentials in recorded headers and bodies |
//! | `mounted` | finds the secrets in mounted files |
//! | `names` | the names that denote secrets, and the values that are common words |
//! | `pattern` | the encodings of a secret, and where each is masked |
//! | `settings` | the values that are masked whatever their names |
//! | `source_line` | the lines of a file that an error may display |
//! | `variables` | replaces the credentials in a scenario with `${NAME}` |
//!
//! Out of scope: secrets that a program hashes or encrypts, and generated ones outside `http`.

mod collect;
mod commands;
mod forms;
mod http;
mod mounted;
mod names;
mod pattern;
mod settings;
mod source_line;
#[cfg(test)]
mod tests;
mod variables;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::ops::Range;
use std::path::{Path, PathBuf};

use regex::Regex;
use squall_host::diagnostic::{DiagnosticKind, PathSegment};
use squall_host::{Diagnostic, Diagnostics};
use squall_record::text::{EditText, TextKind};
use squall_record::untrusted::sanitize;

use collect::SecretCollector;
pub use http::{mask_body_credentials, mask_credentials};
pub use names::is_credential_name;
pub(crate) use names::is_secret_name;
use pattern::{PREFIX_BYTES, SecretPattern};

/// The secrets of a project. The default has none, and only removes control characters.
#[derive(Clone, Default)]
pub struct Secrets {
    /// The patterns, keyed by their first [`PREFIX_BYTES`] bytes.
    patterns: BTreeMap<String, Vec<SecretPattern>>,
    /// Finds the keys of `patterns`. `None` if there are none.
    prefixes: Option<Regex>,
    /// The names of services, images, users and databases, which reports need.
    public_names: BTreeSet<String>,
    /// The checks that the scenario names. They are not masked, so that its references still match.
    check_names: BTreeSet<String>,
    /// The canonical paths of the environment files, and of the files that define secrets.
    files: BTreeSet<PathBuf>,
}

impl Secrets {
    /// Replaces each secret in a record, or a part of one, with `${NAME}` or `***`. Also removes
    /// control characters and escapes CI commands.
    pub fn mask(&self, value: &mut impl EditText) {
        value.edit_text(&|text, kind| self.edit(text, kind));
    }

    /// Returns a masked copy of a message.
    pub fn masked(&self, message: &str) -> String {
        self.edit(message, TextKind::Message).unwrap_or_else(|| message.to_owned())
    }

    /// Returns true if `text` has a secret other than a long setting, such as the name of a queue.
    pub fn has_credential(&self, text: &str) -> bool {
        let patterns = self.patterns.values().flatten().filter(|it| it.is_setting);
        let settings = BTreeSet::from_iter(patterns.map(|it| it.text.as_str()));
        self.find(text, true).iter().any(|(range, _)| !settings.contains(&text[range.clone()]))
    }

    /// Masks errors or warnings.
    pub fn mask_diagnostics(&self, diagnostics: &mut [Diagnostic]) {
        for Diagnostic { origin: _, message, help, kind, path } in diagnostics {
            self.mask(message);
            help.iter_mut().for_each(|help| self.mask(help));
            for segment in &mut path.0 {
                if let PathSegment::Key(key) = segment {
                    self.mask(key);
                }
            }
            // The value may contain text that the message omits, including an uncollected secret.
            if let DiagnosticKind::InvalidValue { value } = kind {
                value.clear();
            }
        }
    }

    /// Returns the masked errors.
    pub fn masked_errors(&self, mut errors: Diagnostics) -> Diagnostics {
        self.mask_diagnostics(&mut errors.0);
        errors
    }

    /// Returns true if the project uses this file for secrets or variables. `path` is canonical.
    pub fn is_source(&self, path: &Path) -> bool {
        self.files.contains(path)
    }

    fn new(collected: SecretCollector, check_names: BTreeSet<String>) -> Self {
        let SecretCollector { values, mut settings, public_names, files, .. } = collected;
        settings.retain(|value, _| !values.contains_key(value) && !public_names.contains(value));
        let mut patterns: BTreeMap<String, Vec<SecretPattern>> = BTreeMap::new();
        for (value, placeholder) in values.iter().chain(&settings) {
            for mut pattern in SecretPattern::all(value, placeholder, &public_names) {
                pattern.is_setting = settings.contains_key(value);
                patterns.entry(pattern.prefix().to_owned()).or_default().push(pattern);
            }
        }
        let alternatives = Vec::from_iter(patterns.keys().map(|prefix| regex::escape(prefix)));
        // If the expression exceeds the size limit, try every position.
        let compile = || Regex::new(&alternatives.join("|")).or_else(|_| Regex::new("(?s).")).ok();
        let prefixes = if patterns.is_empty() { None } else { compile() };
        Self { patterns, prefixes, public_names, check_names, files }
    }

    fn edit(&self, text: &str, kind: TextKind) -> Option<String> {
        match kind {
            TextKind::Identifier => sanitize(text),
            TextKind::Data => self.replace(text, false),
            TextKind::Message if self.check_names.contains(text) => sanitize(text),
            // Sanitize first, because an escape sequence can split a secret.
            TextKind::Message => match sanitize(text) {
                Some(text) => self.replace(&text, true).or(Some(text)),
                None => self.replace(text, true),
            },
        }
    }

    /// Returns `None` if nothing matches.
    fn replace(&self, text: &str, may_be_truncated: bool) -> Option<String> {
        let mut masked = String::new();
        let mut copied = 0;
        for (range, placeholder) in self.find(text, may_be_truncated) {
            masked.extend([&text[copied..range.start], placeholder]);
            copied = range.end;
        }
        (copied > 0).then(|| masked + &text[copied..])
    }

    /// Returns the longest match at each position, with its placeholder. The ranges are disjoint.
    fn find(&self, text: &str, may_be_truncated: bool) -> Vec<(Range<usize>, &str)> {
        let mut found: Vec<(Range<usize>, &str)> = Vec::new();
        let Some(prefixes) = &self.prefixes else { return found };
        let mut next = 0;
        while let Some(start) = prefixes.find_at(text, next).map(|found| found.start()) {
            let keys = (1..=PREFIX_BYTES).filter_map(|length| text.get(start..start + length));
            let patterns = keys.filter_map(|key| self.patterns.get(key)).flatten();
            let matches = patterns.filter_map(|pattern| {
                let truncated = || pattern.find_truncated(text, start, &self.public_names);
                let range = pattern.find(text, start);
                Some((range.or_else(|| may_be_truncated.then(truncated)?)?, pattern))
            });
            match matches.min_by_key(|(range, pattern)| (Reverse(range.end), pattern.text.len())) {
                Some((range, pattern)) => {
                    let previous_end = found.last().map_or(0, |(previous, _)| previous.end);
                    next = range.end;
                    found.push((range.start.max(previous_end)..range.end, &pattern.placeholder));
                }
                None => next = text.ceil_char_boundary(start + 1),
            }
        }
        found
    }
}

impl fmt::Debug for Secrets {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Secrets").finish_non_exhaustive()
    }
}
