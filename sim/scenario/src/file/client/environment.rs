//! The environment variables that clients use as `${NAME}`. Their values are treated as secrets.

use std::collections::BTreeMap;
use std::fmt;

use serde_json::Value;

/// Shorter values are not masked in the system's output, where they would match unrelated text.
const MASKED_BYTES_MIN: usize = 4;

/// The characters that may follow truncated text: the end of a line, quotation or parenthesis, an
/// ellipsis, or the remains of a split UTF-8 sequence.
const TRUNCATION_ENDS: [char; 8] = ['\n', '\r', '"', '\'', '`', ')', '…', '\u{fffd}'];

/// The values of the environment variables that a client uses. They are resolved when the scenario
/// is planned, and are never serialized.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct ClientEnvironment {
    values: BTreeMap<String, String>,
    /// Each encoded form of each value, longest first, with its placeholder.
    masks: Vec<(String, String)>,
}

impl ClientEnvironment {
    pub fn new(values: BTreeMap<String, String>) -> Self {
        let mut masks = Vec::new();
        for (name, value) in values.iter().filter(|(_, value)| value.len() >= MASKED_BYTES_MIN) {
            let json = Value::from(value.as_str()).to_string();
            let forms = [
                value.clone(),
                json[1..json.len() - 1].to_owned(),
                encode_form_value(value),
                encode_url(value),
            ];
            // A log stores each line of a value separately.
            let lines = value.lines().map(|line| line.trim().to_owned());
            let forms =
                forms.into_iter().chain(lines).filter(|form| form.len() >= MASKED_BYTES_MIN);
            masks.extend(forms.map(|form| (form, format!("${{{name}}}"))));
        }
        masks.sort_by(|a, b| (b.0.len(), b).cmp(&(a.0.len(), a)));
        masks.dedup();
        Self { values, masks }
    }

    pub fn is_empty(&self) -> bool {
        self.values.is_empty()
    }

    pub fn get(&self, name: &str) -> Option<&str> {
        self.values.get(name).map(String::as_str)
    }

    /// Replaces each value in `text` with its placeholder, including a value that was truncated at
    /// the end of a line or a quotation.
    pub fn mask(&self, text: &mut String) {
        self.replace(text, |rest, value| {
            let common = rest.bytes().zip(value.bytes()).take_while(|(a, b)| a == b).count();
            (MASKED_BYTES_MIN..=common).rev().find(|length| {
                let is_end = |after: &str| after.is_empty() || after.starts_with(TRUNCATION_ENDS);
                *length == value.len() || rest.get(*length..).is_some_and(is_end)
            })
        });
    }

    /// Like [`mask`](Self::mask), for text that cannot have been truncated.
    pub fn mask_complete(&self, text: &mut String) {
        self.replace(text, |rest, value| rest.starts_with(value).then_some(value.len()));
    }

    /// Replaces the longest match at each position. `matched` returns how many bytes at the start
    /// of a text match a value.
    fn replace(&self, text: &mut String, matched: impl Fn(&str, &str) -> Option<usize>) {
        let occurs =
            |value: &str| text.contains(&value[..value.floor_char_boundary(MASKED_BYTES_MIN)]);
        let masks: Vec<_> = self.masks.iter().filter(|(value, _)| occurs(value)).collect();
        if masks.is_empty() {
            return;
        }
        let (mut masked, mut rest) = (String::new(), text.as_str());
        while let Some(next) = rest.chars().next() {
            let matches = masks.iter().filter_map(|(value, placeholder)| {
                Some((matched(rest, value)?, placeholder.as_str()))
            });
            // On a tie the last one wins, which is the shortest value.
            let longest = matches.max_by_key(|(length, _)| *length);
            let (length, output) = longest.unwrap_or((next.len_utf8(), &rest[..next.len_utf8()]));
            masked.push_str(output);
            rest = &rest[length..];
        }
        *text = masked;
    }
}

impl fmt::Debug for ClientEnvironment {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self.values.keys()).finish()
    }
}

/// Returns true if an otherwise undefined `${name}` refers to the environment.
pub fn is_environment_name(name: &str) -> bool {
    !name.contains(|c: char| c.is_ascii_lowercase())
}

/// Percent-encodes everything except unreserved characters (RFC 3986, 2.3).
pub fn encode_form_value(text: &str) -> String {
    encode(text, |byte| byte.is_ascii_alphanumeric() || b"-._~".contains(&byte))
}

/// Percent-encodes the bytes that are not valid in a path or query.
pub fn encode_url(text: &str) -> String {
    encode(text, |byte| byte.is_ascii_graphic() && !b"\"#<>`".contains(&byte))
}

fn encode(text: &str, is_literal: impl Fn(u8) -> bool) -> String {
    let mut encoded = String::with_capacity(text.len());
    for byte in text.bytes() {
        if is_literal(byte) {
            encoded.push(byte.into());
        } else {
            encoded.push_str(&format!("%{byte:02X}"));
        }
    }
    encoded
}
