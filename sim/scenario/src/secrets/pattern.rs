//! The encodings in which a secret can appear in output, and the positions where each is masked.

use std::collections::BTreeSet;
use std::ops::Range;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use serde_json::Value;
use squall_record::untrusted::printable;

use super::names::{is_common_word, is_password_position};
use crate::file::client::{encode_form_value, encode_url};

/// The length of the prefix by which patterns are indexed. Shorter secrets are trivial, and shorter
/// remains of a truncated secret are not masked.
pub(super) const PREFIX_BYTES: usize = 4;

/// Shorter numbers are trivial.
const DIGITS_MIN: usize = 6;

/// Shorter sequences of letters and digits are likely to be part of other words.
const UNIQUE_WORD_BYTES: usize = 8;

/// Shorter Base64 text would match unrelated data.
const BASE64_BYTES_MIN: usize = 5;

/// One encoding of a secret.
#[derive(Clone)]
pub(super) struct SecretPattern {
    pub(super) text: String,
    pub(super) placeholder: String,
    /// Whether it is masked only because of its length. Its start may then be ordinary text.
    pub(super) is_setting: bool,
    scope: PatternScope,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum PatternScope {
    Anywhere,
    WholeWord,
    /// A trivial value such as `postgres`, which is masked only where it is used as a password.
    PasswordPosition,
    /// Part of a Base64 string. The whole string is masked.
    Base64,
}

impl SecretPattern {
    /// Returns the patterns of a secret.
    pub(super) fn all(value: &str, placeholder: &str, public: &BTreeSet<String>) -> Vec<Self> {
        let form = encode_form_value(value);
        let mut texts = BTreeSet::from([
            value.to_owned(),
            printable(value),
            encode_url(value),
            form.replace("%20", "+"),
            form.replace("%2F", "/"),
            form,
        ]);
        texts.extend(json_forms(value));
        texts.extend(quoted_forms(value));
        // A log stores each line of a value separately.
        let lines = value.lines().map(str::trim).filter(|line| line.len() >= PREFIX_BYTES);
        texts.extend(lines.map(str::to_owned));
        let plain = texts.into_iter().filter(|text| !text.is_empty()).map(|text| {
            let scope = match () {
                () if is_trivial(&text, public) => PatternScope::PasswordPosition,
                () if is_short_word(&text) => PatternScope::WholeWord,
                () => PatternScope::Anywhere,
            };
            (text, scope)
        });
        let encoded = base64_forms(value).into_iter().map(|text| (text, PatternScope::Base64));
        let new = |(text, scope)| Self {
            text,
            placeholder: placeholder.to_owned(),
            is_setting: false,
            scope,
        };
        plain.chain(encoded).map(new).collect()
    }

    pub(super) fn prefix(&self) -> &str {
        &self.text[..self.text.floor_char_boundary(PREFIX_BYTES)]
    }

    /// Returns the range to mask if the pattern occurs at `start`.
    pub(super) fn find(&self, text: &str, start: usize) -> Option<Range<usize>> {
        let before = &text[..start];
        let after = text[start..].strip_prefix(&self.text)?;
        let is_base64 = |c: char| c.is_ascii_alphanumeric() || c == '+' || c == '/';
        let is_match = match self.scope {
            PatternScope::Anywhere => true,
            PatternScope::WholeWord => {
                starts_word(before) && !after.starts_with(is_in_word)
                    || is_password_position(before, after)
            }
            PatternScope::PasswordPosition => is_password_position(before, after),
            PatternScope::Base64 => {
                let after = after.trim_start_matches(is_base64).trim_start_matches('=');
                return Some(before.trim_end_matches(is_base64).len()..text.len() - after.len());
            }
        };
        is_match.then(|| start..start + self.text.len())
    }

    /// Returns the range to mask if a part of the pattern starts at `start`, and is followed by an
    /// ellipsis or by the end of a line, quotation or parenthesis.
    pub(super) fn find_truncated(
        &self,
        text: &str,
        start: usize,
        public: &BTreeSet<String>,
    ) -> Option<Range<usize>> {
        let rest = &text[start..];
        let common = rest.bytes().zip(self.text.bytes()).take_while(|(a, b)| a == b).count();
        let is_truncated = |length: &usize| {
            rest.split_at_checked(*length).is_some_and(|(part, after)| {
                let is_end = after.is_empty() || after.starts_with(['\n', '"', '\'', '`', ')']);
                let may_be_cut = is_end && !self.is_setting;
                let is_cut = after.starts_with(['…', '\u{fffd}']);
                let is_word = part.bytes().all(|it| it.is_ascii_alphabetic())
                    || part.bytes().all(|it| it.is_ascii_digit());
                let is_part = if is_short_word(part) {
                    starts_word(&text[..start]) && (is_cut || may_be_cut && !is_word)
                } else {
                    is_cut || may_be_cut
                };
                is_part && !is_trivial(part, public)
            })
        };
        let length = (PREFIX_BYTES..=common).rev().find(is_truncated)?;
        (self.scope != PatternScope::PasswordPosition).then(|| start..start + length)
    }
}

/// Returns true if masking every occurrence of `value` would hide ordinary text.
fn is_trivial(value: &str, public: &BTreeSet<String>) -> bool {
    value.len() < PREFIX_BYTES
        || (value.len() < DIGITS_MIN && value.bytes().all(|byte| byte.is_ascii_digit()))
        || is_common_word(value)
        || public.contains(value)
}

fn is_short_word(value: &str) -> bool {
    value.len() < UNIQUE_WORD_BYTES && value.bytes().all(|byte| byte.is_ascii_alphanumeric())
}

fn is_in_word(char: char) -> bool {
    char.is_alphanumeric() || char == '_'
}

/// Returns true if `before` ends at a word boundary, or with an escape such as `\n` or `%3A`.
fn starts_word(before: &str) -> bool {
    !before.ends_with(is_in_word) || matches!(before.as_bytes(), [.., b'\\', _] | [.., b'%', _, _])
}

/// Returns `value` as the content of a JSON string. Encoders differ in which optional escapes they
/// use.
fn json_forms(value: &str) -> [String; 6] {
    let json = Value::from(value).to_string();
    let json = &json[1..json.len() - 1];
    let lower = |unit| format!("\\u{unit:04x}");
    let upper = |unit| format!("\\u{unit:04X}");
    let go = escape_utf16(json, |c| "&<>".contains(c), lower);
    let python = escape_utf16(json, |c| c > '~', lower);
    let php = python.replace('/', "\\/");
    let dotnet = escape_utf16(json, |c| c > '~' || "&'+<>`".contains(c), upper);
    [json.to_owned(), json.replace('/', "\\/"), go, python, php, dotnet.replace("\\\"", "\\u0022")]
}

/// Returns `value` as it is quoted by Python, YAML and SQL, a shell, and HTML.
fn quoted_forms(value: &str) -> [String; 7] {
    let escape = |special: &str| {
        let escaped = value.chars().flat_map(|c| [special.contains(c).then_some('\\'), Some(c)]);
        String::from_iter(escaped.flatten())
    };
    let html = value.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;");
    [
        escape("\\'").replace('\n', "\\n"),
        value.replace('\'', "''"),
        value.replace('\'', r"'\''"),
        escape("\\\"$`"),
        escape("\\\"$`' !#&()*;<>?[]{|}"),
        html.replace('"', "&quot;").replace('\'', "&#x27;"),
        html.replace('"', "&#34;").replace('\'', "&#39;"),
    ]
}

/// Replaces each selected character with the escapes of its UTF-16 code units.
fn escape_utf16(text: &str, is_selected: fn(char) -> bool, escape: fn(u16) -> String) -> String {
    let mut escaped = String::new();
    for c in text.chars() {
        if is_selected(c) {
            escaped.extend(c.encode_utf16(&mut [0; 2]).iter().copied().map(escape));
        } else {
            escaped.push(c);
        }
    }
    escaped
}

/// Returns the Base64 characters that depend only on `value`, for each of its three alignments in a
/// longer input such as `user:password`, in the standard and the URL-safe alphabet.
fn base64_forms(value: &str) -> BTreeSet<String> {
    let forms = (0..3_usize).filter_map(|offset| {
        let bytes = [&[0; 2][..offset], value.as_bytes()].concat();
        let encoded = STANDARD_NO_PAD.encode(&bytes);
        encoded.get((offset * 8).div_ceil(6)..bytes.len() * 8 / 6).map(str::to_owned)
    });
    let forms = forms.filter(|form| form.len() >= BASE64_BYTES_MIN);
    forms.flat_map(|form| [form.replace('+', "-").replace('/', "_"), form]).collect()
}
