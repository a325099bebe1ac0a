//! The bytes that identify a written value.

use std::cmp::Reverse;

use memchr::memmem;
use serde_json::Value;
use squall_record::RunRecord;

/// The minimum number of digits of a number that is assumed to be unique, such as a generated value.
const UNIQUE_DIGITS: usize = 7;

/// A non-empty text that matches only as a whole token: `order1` does not occur in `order12`.
pub(super) struct Needle {
    text: String,
    /// The binary forms of an integer.
    encodings: Vec<Vec<u8>>,
    /// Whether it is a number that is so short that lengths and counters can equal it.
    pub(super) is_number: bool,
}

impl Needle {
    /// Returns the longest string or number in the value of the write at `index` that occurs in no
    /// other write.
    pub(super) fn new(record: &RunRecord, index: usize) -> Option<Self> {
        let write = record.requests.get(index)?.operation.as_deref()?;
        let all = record.requests.iter().filter_map(|request| request.operation.as_deref());
        let others = all.filter(|one| one.f == write.f && one.invoke_index != write.invoke_index);
        let others = Vec::from_iter(others.map(|one| plain(one.argument())));
        let mut texts = scalars(write.argument());
        texts.sort_by_key(|text| Reverse(text.len()));
        let mut needles = texts.into_iter().filter(|text| !text.is_empty()).map(Self::from_text);
        needles.find(|needle| others.iter().all(|text| needle.find(text.as_bytes(), 0).is_none()))
    }

    pub(super) fn from_text(text: String) -> Self {
        let is_short = text.len() < UNIQUE_DIGITS;
        let is_number = is_short && text.bytes().all(|byte| byte.is_ascii_digit());
        let encodings = text.parse().map(|it| encodings(it, is_short)).unwrap_or_default();
        Self { text, encodings, is_number }
    }

    /// Returns the length of the longest form.
    pub(super) fn len_bytes(&self) -> usize {
        self.encodings.iter().map(Vec::len).fold(self.text.len(), usize::max)
    }

    /// Returns the end of the first match that ends after the offset `scanned`.
    pub(super) fn find(&self, data: &[u8], scanned: usize) -> Option<usize> {
        let bytes = self.text.as_bytes();
        let tokens = memmem::find_iter(data, bytes).filter_map(|start| {
            let end = start + bytes.len();
            let is_token =
                !self.joins(bytes[0], data[..start].last()) && !self.is_continued_by(data.get(end));
            is_token.then_some(end)
        });
        let encodings = self.encodings.iter();
        let binary = encodings.flat_map(|it| memmem::find_iter(data, it).map(|at| at + it.len()));
        tokens.chain(binary).find(|end| *end > scanned)
    }

    /// Returns true if the bytes that follow `data` can make a match at its end part of a longer token.
    pub(super) fn may_continue(&self, data: &[u8]) -> bool {
        data.ends_with(self.text.as_bytes())
    }

    /// Returns true if a match that is followed by this byte is only the start of a longer token.
    pub(super) fn is_continued_by(&self, next: Option<&u8>) -> bool {
        self.joins(self.text.as_bytes()[self.text.len() - 1], next)
    }

    /// A digit next to a letter does not join them, because it may be a length or a tag.
    fn joins(&self, edge: u8, neighbour: Option<&u8>) -> bool {
        neighbour.is_some_and(|byte| {
            (byte.is_ascii_digit() && edge.is_ascii_digit())
                || (byte.is_ascii_alphabetic() && (edge.is_ascii_alphabetic() || self.is_number))
        })
    }
}

/// Returns the 32-bit and 64-bit forms of an integer. A short one equals many lengths, so it needs the length
/// prefix of a PostgreSQL parameter or column.
fn encodings(number: i64, is_short: bool) -> Vec<Vec<u8>> {
    let narrow = i32::try_from(number).ok().map(|it| it.to_be_bytes().to_vec());
    let big_endian = narrow.into_iter().chain([number.to_be_bytes().to_vec()]);

    let forms = big_endian.flat_map(|bytes| {
        if is_short {
            vec![[&(bytes.len() as u32).to_be_bytes()[..], &bytes].concat()]
        } else {
            vec![Vec::from_iter(bytes.iter().rev().copied()), bytes]
        }
    });
    forms.collect()
}

/// Returns a string without quotes, or any other value as JSON.
pub(super) fn plain(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

fn scalars(value: &Value) -> Vec<String> {
    match value {
        Value::String(_) | Value::Number(_) => vec![plain(value)],
        Value::Array(items) => items.iter().flat_map(scalars).collect(),
        Value::Object(fields) => fields.values().flat_map(scalars).collect(),
        Value::Null | Value::Bool(_) => Vec::new(),
    }
}
