//! A client's `generate` and `distinct` keys: random per-request values for `${NAME}` placeholders.
//!
//! This module parses and validates the keys. The client generates the values at run time.

use std::collections::BTreeSet;

use http::HeaderValue;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use squall_yaml::{Either, FileProblems, InvalidValue, nearest, scalar, suggestion};

use super::Located;
use super::client::{RawClient, ScenarioClient, is_environment_name};
use super::template::{self, TemplatePiece};
use super::values::RawNames;
use crate::secrets::is_secret_name;

/// The variables that a client generates for each request. Usually empty.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RequestVariables {
    /// Variables in file order, which is also the order of generation.
    pub variables: Vec<GeneratedVariable>,
    /// Names of variables that must have different values within a request.
    pub distinct: Vec<String>,
}

/// A template variable and its possible values.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GeneratedVariable {
    /// Variable name: `a` for `${a}`.
    pub name: String,
    pub values: VariableValues,
}

/// Possible values of a variable: an inclusive integer range such as `1..20`, or a list of strings.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize, JsonSchema)]
#[serde(try_from = "Either<Numbers, Vec<String>>", into = "Either<Numbers, Vec<String>>")]
pub enum VariableValues {
    /// An inclusive range of integers.
    Range(i64, i64),
    /// A list of non-empty strings.
    Texts(Vec<String>),
}

/// Maximum number of variables in `distinct`. Values are regenerated until all differ; with up to
/// eight variables, this is fast even for the smallest valid ranges.
const DISTINCT_MAX: usize = 8;

/// Maximum total length of the generated values in one template.
const GENERATED_MAX_BYTES: usize = 1 << 20;

/// The variable that is unique to each iteration of a run. Retries share it.
pub const ID_VARIABLE: &str = "id";

/// The variable that holds the number of the user, starting at 1.
pub const USER_VARIABLE: &str = "user";

pub(super) struct TemplateSource {
    pub(super) line: u32,
    pub(super) part: TemplateScope,
    pub(super) text: String,
    /// The variables that earlier requests capture.
    pub(super) captured: Vec<String>,
}

/// The part of a request that contains a template. Each part allows different characters.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum TemplateScope {
    Path,
    Header,
    Body,
}

impl RequestVariables {
    pub fn is_empty(&self) -> bool {
        self.variables.is_empty()
    }

    /// Removes variables that none of `texts` uses, for example after shrinking has simplified the
    /// body.
    fn retain_used_by(&mut self, texts: &[&str]) {
        self.variables.retain(|variable| texts.iter().any(|text| uses(text, &variable.name)));
        let variables = &self.variables;
        self.distinct.retain(|name| variables.iter().any(|variable| variable.name == *name));
        if self.distinct.len() < 2 {
            self.distinct.clear();
        }
    }
}

impl ScenarioClient {
    /// Removes generated variables that the request does not use.
    pub fn remove_unused_variables(&mut self) {
        let templates = self.templates();
        let texts: Vec<&str> = templates.iter().map(|one| one.text.as_str()).collect();
        self.generated.retain_used_by(&texts);
    }

    /// Returns true if a request contains a placeholder.
    pub fn has_placeholders(&self) -> bool {
        self.templates().iter().any(|one| one.text.contains("${"))
    }

    /// Returns the names of all variables that the requests use.
    pub fn placeholder_names(&self) -> BTreeSet<String> {
        let mut names = BTreeSet::new();
        for source in self.templates() {
            for piece in template::pieces(&source.text).unwrap_or_default() {
                if let TemplatePiece::Name(name) = piece {
                    names.insert(name.to_owned());
                }
            }
        }
        names
    }

    /// Reports each placeholder that is malformed or undefined.
    pub(super) fn check_placeholders(&self, problems: &mut FileProblems) {
        for source in self.templates() {
            check_template(&source, &self.generated.variables, problems);
        }
    }

    /// Returns the names of the environment variables that the requests use.
    pub fn environment_names(&self) -> BTreeSet<String> {
        let generated = variable_names(&self.generated.variables);
        let mut names = BTreeSet::new();
        for source in self.templates() {
            for piece in template::pieces(&source.text).unwrap_or_default() {
                if let TemplatePiece::Name(name) = piece
                    && is_environment_name(name)
                    && !generated.contains(&name)
                    && !source.captured.iter().any(|captured| captured == name)
                {
                    names.insert(name.to_owned());
                }
            }
        }
        names
    }
}

/// Returns true if `text` is a valid variable name for `${…}`.
pub(crate) fn is_name(text: &str) -> bool {
    let is_letter = |c: char| c.is_ascii_alphabetic() || c == '_';
    text.starts_with(is_letter) && text.chars().all(|c| is_letter(c) || c.is_ascii_digit())
}

pub(super) fn invalid_name(name: &str) -> InvalidValue {
    let help = "use letters, digits and `_`, and do not start with a digit";
    InvalidValue::new(format!("`{name}` is not a valid variable name"), help)
}

fn uses(text: &str, name: &str) -> bool {
    template::pieces(text).is_ok_and(|pieces| pieces.contains(&TemplatePiece::Name(name)))
}

/// Parses `generate` and `distinct`, and validates them against the request's templates.
pub(super) fn read(
    form: &RawClient,
    sources: &[TemplateSource],
    problems: &mut FileProblems,
) -> RequestVariables {
    let declared = &form.generate.0;
    if let Some((name, _)) = declared.iter().find(|(name, _)| !is_name(name)) {
        // Stop here, or every use of the invalid name would be reported again.
        problems.add(name.line, invalid_name(name));
        return RequestVariables::default();
    }
    let variables = declared.iter().map(|(name, values)| GeneratedVariable {
        name: name.value.clone(),
        values: values.clone(),
    });
    let variables: Vec<GeneratedVariable> = variables.collect();
    for source in sources {
        check_template(source, &variables, problems);
    }
    for (name, _) in declared {
        if !sources.iter().any(|source| uses(&source.text, name)) {
            let line = name.line;
            let name = &name.value;
            let message = format!("the variable `{name}` is generated but not used in the request");
            let help = format!(
                "write `${{{name}}}` in the body, the path or a header, or remove the variable"
            );
            problems.add_with_help(line, message, help);
        }
    }
    let distinct = form.distinct.as_ref();
    let distinct = distinct.map(|names| read_distinct(names, &variables, problems));
    RequestVariables { variables, distinct: distinct.unwrap_or_default() }
}

/// An inclusive integer range, `LOW..HIGH`.
pub(super) struct Numbers(i64, i64);

scalar!(
    Numbers,
    "an integer range",
    ["1..20"],
    |text| {
        range(text).map(|(low, high)| Self(low, high)).ok_or_else(|| {
            let help = "write an ascending integer range such as 1..20, or a list of strings";
            InvalidValue::new(format!("`{text}` is not a valid range"), help)
        })
    },
    |numbers| format!("{}..{}", numbers.0, numbers.1)
);

impl TryFrom<Either<Numbers, Vec<String>>> for VariableValues {
    type Error = &'static str;

    fn try_from(form: Either<Numbers, Vec<String>>) -> Result<Self, &'static str> {
        match form {
            Either::Left(Numbers(low, high)) => Ok(Self::Range(low, high)),
            Either::Right(texts) if texts.iter().any(|text| text.trim().is_empty()) => {
                Err("values must not be empty strings")
            }
            Either::Right(texts) if texts.is_empty() => Err("the list of values is empty"),
            Either::Right(texts) => Ok(Self::Texts(texts)),
        }
    }
}

impl From<VariableValues> for Either<Numbers, Vec<String>> {
    fn from(values: VariableValues) -> Self {
        match values {
            VariableValues::Range(low, high) => Self::Left(Numbers(low, high)),
            VariableValues::Texts(texts) => Self::Right(texts),
        }
    }
}

fn range(text: &str) -> Option<(i64, i64)> {
    let (low, high) = text.split_once("..")?;
    let low = low.trim().parse().ok()?;
    let high = high.trim().parse().ok()?;
    (low <= high).then_some((low, high))
}

fn check_template(
    source: &TemplateSource,
    variables: &[GeneratedVariable],
    problems: &mut FileProblems,
) {
    let pieces = match template::pieces(&source.text) {
        Ok(pieces) => pieces,
        Err(reference) => {
            let message = format!("`{reference}` is not a valid placeholder");
            let help = if reference.contains(":-") {
                "write `${NAME}`, and set the default in `system.environment` or `.env`"
            } else {
                "write `${NAME}` with a name of letters, digits and `_`; for a literal dollar \
                 sign, use `generate: {dollar: ['$']}`"
            };
            problems.add_with_help(source.line, message, help);
            return;
        }
    };

    let mut generated_bytes = 0;
    for piece in pieces {
        let TemplatePiece::Name(name) = piece else {
            continue;
        };
        let Some(variable) = variables.iter().find(|variable| variable.name == name) else {
            let mut known = variable_names(variables);
            known.extend(source.captured.iter().map(String::as_str));
            let is_built_in = [ID_VARIABLE, USER_VARIABLE].contains(&name);
            if is_built_in || is_environment_name(name) || known.contains(&name) {
                continue;
            }

            let help = if is_secret_name(name) && nearest(name, &known).is_none() {
                format!(
                    "write `${{{}}}` to read it from `.env`, or add `capture: {{json: $.FIELD, as: {name}}}` to a \
                     request in `login`",
                    name.to_ascii_uppercase()
                )
            } else if known.is_empty() {
                format!("define it: `generate: {{{name}: 1..100}}`")
            } else {
                suggestion(name, &known)
            };
            let message =
                format!("`${{{name}}}` is not defined in `generate` or by an earlier `capture`");
            problems.add_with_help(source.line, message, help);
            continue;
        };

        let VariableValues::Texts(texts) = &variable.values else {
            continue;
        };
        generated_bytes += texts.iter().map(String::len).max().unwrap_or(0);
        if generated_bytes > GENERATED_MAX_BYTES {
            let message =
                format!("the generated values exceed the limit of {GENERATED_MAX_BYTES} bytes");
            return problems.add_with_help(source.line, message, "use shorter or fewer values");
        }

        if let Some(bad) = texts.iter().find(|text| !source.part.accepts(text)) {
            let (what, help) = match source.part {
                TemplateScope::Path => ("a URL path", "encode it, as in %20 for a space"),
                TemplateScope::Header | TemplateScope::Body => {
                    ("a header", "one line of visible characters")
                }
            };
            let message =
                format!("generated value `{bad}` for `${{{name}}}` is not valid in {what}");
            problems.add_with_help(source.line, message, help);
        }
    }
}

impl TemplateScope {
    fn accepts(self, text: &str) -> bool {
        match self {
            // Characters that need no encoding in a path or query (RFC 3986, 3.3 and 3.4).
            Self::Path => text
                .chars()
                .all(|c| c.is_ascii_alphanumeric() || "-._~!$&'()*+,;=:@/?%".contains(c)),
            Self::Header => HeaderValue::try_from(text).is_ok(),
            Self::Body => true,
        }
    }
}

fn read_distinct(
    names: &Located<RawNames>,
    variables: &[GeneratedVariable],
    problems: &mut FileProblems,
) -> Vec<String> {
    let mut chosen: Vec<&GeneratedVariable> = Vec::new();
    for name in &names.0 {
        let Some(variable) = variables.iter().find(|one| one.name == name.value) else {
            let message = format!(
                "the variable `{variable}` is in `distinct` but not in `generate`",
                variable = name.value
            );
            let help = suggestion(name, &variable_names(variables));
            problems.add_with_help(name.line, message, help);
            return Vec::new();
        };
        chosen.push(variable);
    }
    let count = chosen.len();
    if !(2..=DISTINCT_MAX).contains(&count) {
        let message = format!("invalid number of variables in `distinct`: {count}");
        let help =
            format!("name from 2 to {DISTINCT_MAX} generated variables, as in `distinct: [a, b]`");
        problems.add_with_help(names.line, message, help);
    } else if !can_differ(&chosen, &mut Vec::new()) {
        let all: Vec<String> = chosen.iter().map(|one| format!("`{}`", one.name)).collect();
        let message =
            format!("cannot generate distinct values for {variables}", variables = all.join(", "));
        let help = "allow more values, and list each variable once";
        problems.add_with_help(names.line, message, help);
    }
    names.value.clone().texts()
}

fn variable_names(variables: &[GeneratedVariable]) -> Vec<&str> {
    variables.iter().map(|one| one.name.as_str()).collect()
}

/// Returns true if each variable can get a unique value that is not in `taken`.
fn can_differ(variables: &[&GeneratedVariable], taken: &mut Vec<(String, String)>) -> bool {
    let Some((first, rest)) = variables.split_first() else {
        return true;
    };
    // A variable listed twice cannot differ from itself.
    if taken.iter().any(|(name, _)| *name == first.name) {
        return false;
    }
    // Trying as many values as there are variables is enough: one of them is always free.
    let enough = taken.len() + variables.len();
    for value in first.values.first(enough) {
        if taken.iter().any(|(_, other)| *other == value) {
            continue;
        }
        taken.push((first.name.clone(), value));
        if can_differ(rest, taken) {
            return true;
        }
        taken.pop();
    }
    false
}

impl VariableValues {
    /// Returns the first `count` distinct values.
    fn first(&self, count: usize) -> Vec<String> {
        match self {
            Self::Range(low, high) => {
                (*low..=*high).take(count).map(|number| number.to_string()).collect()
            }
            Self::Texts(texts) => {
                let mut first: Vec<String> = Vec::new();
                for text in texts {
                    if first.len() < count && !first.contains(text) {
                        first.push(text.clone());
                    }
                }
                first
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn numbers(name: &str, low: i64, high: i64) -> GeneratedVariable {
        GeneratedVariable { name: name.to_owned(), values: VariableValues::Range(low, high) }
    }

    #[test]
    fn range_parses_inclusive_integer_bounds() {
        assert_eq!(range("1..20"), Some((1, 20)));
        assert_eq!(range(" -5 .. -5 "), Some((-5, -5)));
        for bad in ["", "7", "1..", "..3", "2..1", "1.5..2", "a..b", "1...3", "1..2..3"] {
            assert_eq!(range(bad), None, "{bad}");
        }
    }

    #[test]
    fn unsatisfiable_distinct_constraints_are_detected() {
        let can = |variables: &[GeneratedVariable]| {
            let all: Vec<&GeneratedVariable> = variables.iter().collect();
            can_differ(&all, &mut Vec::new())
        };
        assert!(can(&[numbers("a", 1, 2), numbers("b", 1, 2)]));
        assert!(!can(&[numbers("a", 1, 1), numbers("b", 1, 1)]));
        // Needs backtracking: `a` must leave the value 1 to `b`.
        assert!(can(&[numbers("a", 1, 2), numbers("b", 1, 1)]));
        assert!(!can(&[numbers("a", 1, 2), numbers("b", 1, 2), numbers("c", 1, 2)]));
        assert!(!can(&[numbers("a", 1, 9), numbers("a", 1, 9)]));
        // The string "1" and the integer 1 are the same value.
        let one = GeneratedVariable {
            name: "t".to_owned(),
            values: VariableValues::Texts(vec!["1".to_owned(), "1".to_owned()]),
        };
        assert!(!can(&[one.clone(), numbers("a", 1, 1)]));
        assert!(can(&[one, numbers("a", i64::MIN, i64::MAX)]));
    }

    #[test]
    fn unused_variables_are_removed() {
        let mut generated = RequestVariables {
            variables: vec![numbers("a", 1, 2), numbers("b", 1, 2), numbers("c", 1, 2)],
            distinct: vec!["a".to_owned(), "c".to_owned()],
        };
        generated.retain_used_by(&["/${c}", "${a} b"]);
        let names: Vec<&str> = generated.variables.iter().map(|one| one.name.as_str()).collect();
        assert_eq!((names, generated.distinct.len()), (vec!["a", "c"], 2));
        generated.retain_used_by(&["/${c}"]);
        assert_eq!((generated.variables.len(), generated.distinct.len()), (1, 0));
    }
}
