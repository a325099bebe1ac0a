//! The identity of a failure across seeds, fault schedules and edits to the system.
//!
//! The faults of a run are not part of it, because different faults can expose the same bug and only
//! shrinking determines which are needed. It states only whether a test failed during a fault.
//!
//! Files store the text of a signature, and the name of a check can contain the separator of its parts.
//! Comparisons therefore use the text, and give the same result for a signature that was parsed.

pub mod pattern;

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::{FailedCheck, Invariant, Phase, Summary};

/// Maximum length of the readable part of a short name.
const STEM_CHARS_MAX: usize = 40;

const DURING_FAULT: &str = " (during a fault)";

const SEPARATOR: &str = ": ";

/// A failed check and how it failed. Its text form is stable, because scenario files store it:
/// `CHECK[: CLASS][: PATTERN][ (during a fault)]`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
pub struct Signature {
    pub check: FailedCheck,
    /// The class of the most severe anomaly, such as `lost`, or else [`Symptom::class`].
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub class: String,
    /// The message, with `*` in place of ids, times, addresses and numbers.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub pattern: String,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_during_fault: bool,
}

/// What distinguishes a violation from other violations of the same check.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Symptom {
    /// The exit status or crash site: `status 1`, `SIGSEGV in api at parse_header`.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub class: String,
    /// The program's error message, or the assertion that failed.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub message: String,
    /// True if a process crashed.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_crash: bool,
    /// True for a test that failed during a fault that affected it.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_during_fault: bool,
    /// True for a command that reported failed tests. Only those tests have signatures.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub has_failed_tests: bool,
}

impl Signature {
    /// Returns the distinct signatures of a run. The first is its default failure in all commands.
    ///
    /// Anomalies and crashes come first, because they often cause the other failures. Tests that failed
    /// during a fault come last. A run that depended on unsupported behaviour has no signatures.
    pub fn all(summary: &Summary) -> Vec<Self> {
        if !summary.unsupported.is_empty() {
            return Vec::new();
        }
        let expectations = FailedCheck::from_summary(summary).into_iter();
        let expectations = expectations.filter(|check| check.phase.is_some()).map(Self::from);
        let mut invariants = Vec::from_iter(&summary.invariants);
        invariants.sort_by_key(|one| {
            one.anomalies.is_empty() && !one.symptom.as_ref().is_some_and(|it| it.is_crash)
        });
        let mut all: Vec<Self> = Vec::new();
        for one in invariants.into_iter().filter_map(Self::new).chain(expectations) {
            if !all.contains(&one) {
                all.push(one);
            }
        }
        all.sort_by_key(|one| one.is_during_fault);
        all
    }

    /// Returns the signature of an invariant or property, if it failed and has one.
    pub fn new(result: &Invariant) -> Option<Self> {
        let symptom = result.symptom.clone().unwrap_or_default();
        (result.passed == Some(false) && !symptom.has_failed_tests).then(|| Self {
            check: FailedCheck { what: result.name.clone(), phase: None },
            class: result.anomalies.first().map_or(symptom.class, |first| first.class.clone()),
            pattern: pattern::from_message(&symptom.message),
            is_during_fault: symptom.is_during_fault,
        })
    }

    /// Returns the signature whose text is `text` or matches it, or else the first that contains it.
    /// The result has the wildcards of a matching `text`.
    pub fn select(all: &[Self], text: &str) -> Option<Self> {
        let wanted = Self::parse(text);
        let with_wildcards = |it: &Self| {
            let [message, _] = wanted.messages(it).filter(|_| it.preserves(&wanted))?;
            let pattern = message.trim_prefix(SEPARATOR).to_owned();
            (it.is_during_fault == wanted.is_during_fault).then(|| Self { pattern, ..it.clone() })
        };
        let equal = all.iter().find(|it| it.to_string() == text).cloned();
        equal
            .or_else(|| all.iter().find_map(with_wildcards))
            .or_else(|| all.iter().find(|it| it.to_string().contains(text)).cloned())
    }

    /// Returns the signature with this text. All that follows the first `: ` becomes its pattern.
    pub fn parse(text: &str) -> Self {
        let untimed = text.trim_suffix(DURING_FAULT);
        let parts = untimed.split_once(SEPARATOR).filter(|(_, rest)| !rest.is_empty());
        let (what, pattern) = parts.unwrap_or((untimed, ""));
        Self {
            pattern: pattern.to_owned(),
            is_during_fault: untimed != text,
            ..FailedCheck { what: what.to_owned(), phase: None }.into()
        }
    }

    /// Returns the invariant or property that has this failure.
    pub fn invariant<'a>(&self, summary: &'a Summary) -> Option<&'a Invariant> {
        let failed = summary.invariants.iter().filter_map(|one| Some((one, Self::new(one)?)));
        let matching = failed.filter(|(_, signature)| signature.matches(self));
        matching.min_by_key(|(_, signature)| signature != self).map(|(one, _)| one)
    }

    /// Returns the phase that has this failure, if it is that of an expectation.
    pub fn phase<'a>(&self, summary: &'a Summary) -> Option<&'a Phase> {
        summary.phases.iter().find(|phase| {
            self.check.phase.as_ref() == Some(&phase.name)
                && phase.expectations.iter().any(|one| one.passed == Some(false))
        })
    }

    /// Returns true if both can be the same failure. `*` in either pattern matches any word, and either may
    /// lack the last parts of the other, as the signature of another release can.
    pub fn matches(&self, other: &Self) -> bool {
        self.is_during_fault == other.is_during_fault
            && (self.preserves(other) || self.is_start_of(other) || other.is_start_of(self))
    }

    /// Returns true if shrinking may replace the failure `goal` with this one: they match, and have the same
    /// parts. Removing a fault that only overlapped a failed test changes its timing.
    pub fn preserves(&self, goal: &Self) -> bool {
        (goal.is_during_fault || !self.is_during_fault)
            && self.messages(goal).is_some_and(|[own, goal]| pattern::matches(&own, &goal))
    }

    /// Returns true if a file that lists this signature tolerates `failure`: it is only the name of the check, or
    /// has the same parts and is at least as general. `got None` does not cover `got *`.
    pub fn covers(&self, failure: &Self) -> bool {
        let is_general = |[own, other]: [String; 2]| pattern::covers(&own, &other);
        self.to_string() == failure.check.to_string()
            || (self.is_during_fault == failure.is_during_fault
                && self.messages(failure).is_some_and(is_general))
    }

    /// Returns true if this can be a signature of the check with this name.
    pub fn is_of(&self, check: &str) -> bool {
        after_parts(&self.untimed(), check).is_some()
    }

    /// Returns a stable name that is valid as a file name: the check's name without its qualifiers,
    /// and a hash of the text form, as in `test_refund-5c1e07a2`.
    pub fn short_name(&self) -> String {
        let name = self.check.what.rsplit("::").next().unwrap_or_default();
        let words = name.split(|char: char| !char.is_ascii_alphanumeric() && char != '_');
        let mut stem = Vec::from_iter(words.filter(|word| !word.is_empty())).join("-");
        stem.truncate(STEM_CHARS_MAX);
        // FNV-1a, because the standard library's hashes may change between releases.
        let step = |hash: u32, byte: u8| (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193);
        let hash = self.to_string().bytes().fold(0x811c_9dc5, step);
        format!("{}-{hash:08x}", stem.trim_end_matches('-')).trim_start_matches('-').to_owned()
    }

    /// Returns the text without the timing.
    fn untimed(&self) -> String {
        Self { is_during_fault: false, ..self.clone() }.to_string()
    }

    /// Returns the rest of both texts, if they have the same check and class.
    fn messages(&self, other: &Self) -> Option<[String; 2]> {
        let heads = [self, other].map(|it| Self { pattern: String::new(), ..it.clone() }.untimed());
        // That of a parsed signature may be incomplete.
        let head = heads.iter().max_by_key(|it| it.len())?;
        let message = |it: &Self| after_parts(&it.untimed(), head).map(str::to_owned);
        Some([message(self)?, message(other)?])
    }

    /// Returns true if `other` is a signature of the same check that only adds parts.
    fn is_start_of(&self, other: &Self) -> bool {
        self.is_of(&other.check.to_string()) && other.is_of(&self.untimed())
    }
}

/// Returns the rest of `text`, if `start` is its first parts.
fn after_parts<'a>(text: &'a str, start: &str) -> Option<&'a str> {
    text.strip_prefix(start).filter(|rest| rest.is_empty() || rest.starts_with(SEPARATOR))
}

/// Serializes a signature as its text, for `#[serde(with)]`.
pub mod as_text {
    use serde::{Deserialize, Deserializer, Serializer};

    use super::Signature;

    pub fn serialize<S: Serializer>(signature: &Signature, out: S) -> Result<S::Ok, S::Error> {
        out.serialize_str(&signature.to_string())
    }

    pub fn deserialize<'de, D: Deserializer<'de>>(input: D) -> Result<Signature, D::Error> {
        String::deserialize(input).map(|text| Signature::parse(&text))
    }
}

/// Like [`as_text`], for a list.
pub mod as_texts {
    use serde::{Deserialize, Deserializer, Serializer};

    use super::Signature;

    pub fn serialize<S: Serializer>(all: &[Signature], out: S) -> Result<S::Ok, S::Error> {
        out.collect_seq(all.iter().map(Signature::to_string))
    }

    pub fn deserialize<'de, D: Deserializer<'de>>(input: D) -> Result<Vec<Signature>, D::Error> {
        Ok(Vec::<String>::deserialize(input)?.iter().map(|text| Signature::parse(text)).collect())
    }
}

impl From<FailedCheck> for Signature {
    fn from(check: FailedCheck) -> Self {
        Self { check, class: String::new(), pattern: String::new(), is_during_fault: false }
    }
}

impl fmt::Display for Signature {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.check)?;
        for part in [&self.class, &self.pattern].into_iter().filter(|part| !part.is_empty()) {
            write!(f, "{SEPARATOR}{part}")?;
        }
        f.write_str(if self.is_during_fault { DURING_FAULT } else { "" })
    }
}

#[cfg(test)]
mod tests;
