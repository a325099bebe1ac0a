//! The responses to the reads of a flow at one time, in a form that can be compared.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Map, Value};
use xxhash_rust::xxh32::xxh32;

/// The keys whose numbers tell a success from an error.
const STATUS_KEYS: [&str; 6] = ["code", "errcode", "errno", "status", "statuscode", "success"];

/// The depth to which a write's response is compared.
const SHAPE_DEPTH: usize = 3;

#[derive(Clone, Debug, Default, PartialEq)]
pub struct Snapshot {
    /// The body for the name of each read and the text of its request, or `None` if the resource is absent.
    pub(crate) bodies: BTreeMap<(String, String), Option<Value>>,
    /// The last read, as an index into the record's `requests`.
    pub last_read: usize,
}

impl Snapshot {
    /// Returns true if the read with this name has returned a resource.
    pub fn has(&self, read: &str) -> bool {
        self.bodies.iter().any(|((name, _), body)| name == read && body.is_some())
    }

    /// Adds a response. `request` distinguishes the items that one read is sent for. The value of a field for whose
    /// name `is_credential` returns true is replaced with a hash, because a record can quote it.
    pub fn insert(
        &mut self,
        (read, request): (String, String),
        body: Option<&[u8]>,
        is_credential: fn(&str) -> bool,
    ) {
        let mut body = body.map(parse);
        body.iter_mut().for_each(|json| hash_credentials(json, false, is_credential));
        self.bodies.insert((read, request), body);
    }
}

/// Returns hashes of what is constant in the response to a successful write: its keys, booleans, words and status
/// codes. `location` is the path to which it redirects.
pub fn reply_shape(location: Option<&str>, body: &[u8]) -> BTreeSet<u32> {
    let mut parts = Vec::from_iter(location.map(|path| without_values(path).0));
    let mut pending = vec![(String::new(), 0, parse(body))];
    while let Some((path, depth, json)) = pending.pop() {
        let key = path.rsplit('.').next().unwrap_or_default().to_lowercase();
        match json {
            Value::Object(fields) if depth < SHAPE_DEPTH => {
                let fields = fields.into_iter();
                pending.extend(fields.map(|(key, it)| (format!("{path}.{key}"), depth + 1, it)));
            }
            Value::Bool(_) => parts.push(format!("{path}={json}")),
            Value::String(text) if !has_digit(&text) => parts.push(format!("{path}={text}")),
            Value::Number(_) if STATUS_KEYS.contains(&key.as_str()) => {
                parts.push(format!("{path}={json}"));
            }
            Value::Null => continue,
            _ => {}
        }
        parts.push(path);
    }
    parts.iter().map(|part| hash(part)).collect()
}

pub(crate) fn hash(text: &str) -> u32 {
    xxh32(text.as_bytes(), 0)
}

pub(crate) fn has_digit(text: &str) -> bool {
    text.contains(|c: char| c.is_ascii_digit())
}

fn parse(body: &[u8]) -> Value {
    serde_json::from_slice(body).unwrap_or_else(|_| count_texts(&String::from_utf8_lossy(body)))
}

/// Represents a page by how often each of its texts occurs, and by the sum of the numbers in each.
fn count_texts(page: &str) -> Value {
    let mut counts = BTreeMap::<String, f64>::new();
    for part in page.split('<') {
        let (tag, text) = part.split_once('>').unwrap_or(("", part));
        if tag.starts_with("script") || tag.starts_with("style") {
            continue;
        }
        for line in text.lines().map(str::trim).filter(|line| !line.is_empty() && !is_age(line)) {
            let (pattern, sum) = without_values(line);
            if let Some(sum) = sum {
                *counts.entry(format!("{TEXT}{pattern}{SUM}")).or_default() += sum;
            }
            *counts.entry(format!("{TEXT}{pattern}`")).or_default() += 1.0;
        }
    }
    Value::Object(Map::from_iter(counts.into_iter().map(|(text, count)| (text, count.into()))))
}

/// Returns true for a relative time. Its words change too rarely to be seen without a write.
pub(crate) fn is_age(text: &str) -> bool {
    text.contains(" ago") || text.contains("just now")
}

/// The start of a key of [`count_texts`]. Such a key that is missing has the value 0.
pub(crate) const TEXT: &str = "the text `";

/// The end of such a key for the sum of a text's numbers.
pub(crate) const SUM: &str = "` (its numbers)";

/// Replaces each word that has a digit with `#`, and returns the sum of those that are numbers.
fn without_values(text: &str) -> (String, Option<f64>) {
    let is_word = |c: char| c.is_alphanumeric() || "._-".contains(c);
    let mut pattern = String::new();
    let mut sum = None;
    for piece in text.split_inclusive(|c| !is_word(c)) {
        let word = piece.trim_end_matches(|c| !is_word(c));
        if has_digit(word) {
            let number = word.parse::<f64>().ok().filter(|it| it.is_finite());
            sum = sum.into_iter().chain(number).reduce(|a, b| a + b);
            pattern.extend(["#", &piece[word.len()..]]);
        } else {
            pattern += piece;
        }
    }
    (pattern, sum)
}

fn hash_credentials(json: &mut Value, is_secret: bool, is_credential: fn(&str) -> bool) {
    match json {
        // The second is the start of a JSON Web Token.
        Value::String(text) if is_secret || text.contains("eyJ") => {
            *text = format!("#{:08x}", hash(text));
        }
        Value::Array(items) => {
            items.iter_mut().for_each(|it| hash_credentials(it, is_secret, is_credential));
        }
        Value::Object(fields) => {
            for (key, field) in fields {
                let has_text = !(field.is_number() || field.is_boolean() || field.is_null());
                hash_credentials(
                    field,
                    is_secret || (has_text && is_credential(key)),
                    is_credential,
                );
            }
        }
        _ => {}
    }
}
