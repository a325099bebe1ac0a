//! Writes a history as EDN (<https://github.com/edn-format/edn>), one map per line like Jepsen's
//! `history.edn`.
//!
//! An operation's keys, `type` and `f` are keywords. Keys in JSON payloads stay strings: not every
//! key is a valid keyword, and mixed maps are awkward to query.

use std::fmt::{self, Display, Formatter, Write as _};
use std::io::{self, Write};

use serde_json::Value;

use super::HistoryEntry;

/// Writes a history, one operation per line.
pub fn write<'a>(
    operations: impl Iterator<Item = HistoryEntry<'a>>,
    out: &mut impl Write,
) -> io::Result<()> {
    for operation in operations {
        writeln!(out, "{}", Map(&operation))?;
    }
    Ok(())
}

struct Map<'a>(&'a HistoryEntry<'a>);

impl Display for Map<'_> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let it = self.0;
        write!(f, "{{:process {}, :type :{}, ", it.process, it.kind.as_str())?;
        if is_keyword(it.f) {
            write!(f, ":f :{}", it.f)?
        } else {
            f.write_str(":f ")?;
            text(it.f, f)?;
        }
        f.write_str(", :value ")?;
        value(&it.value, f)?;
        write!(f, ", :time {}, :index {}", it.time_ns, it.index)?;
        if let Some(error) = &it.error {
            f.write_str(", :error ")?;
            text(error, f)?;
        }
        if let Some(key) = it.key {
            f.write_str(", :key ")?;
            value(key, f)?;
        }
        for (keyword, name) in [("node", it.node), ("source", it.source.as_deref())] {
            if let Some(name) = name {
                write!(f, ", :{keyword} ")?;
                text(name, f)?;
            }
        }
        f.write_char('}')
    }
}

/// Returns true if `name` is a valid keyword. Accepts a conservative subset of EDN's symbols.
fn is_keyword(name: &str) -> bool {
    let is_letter = |c: char| c.is_ascii_alphabetic() || "*!_?".contains(c);
    name.starts_with(is_letter)
        && name.chars().all(|c| is_letter(c) || c.is_ascii_digit() || "-.".contains(c))
}

fn value(json: &Value, f: &mut Formatter<'_>) -> fmt::Result {
    match json {
        Value::Null => f.write_str("nil"),
        Value::Bool(boolean) => write!(f, "{boolean}"),
        // EDN integers are signed 64-bit unless they have the `N` suffix.
        Value::Number(number) if number.is_u64() && !number.is_i64() => write!(f, "{number}N"),
        Value::Number(number) => write!(f, "{number}"),
        Value::String(string) => text(string, f),
        Value::Array(items) => {
            f.write_char('[')?;
            for (index, item) in items.iter().enumerate() {
                if index > 0 {
                    f.write_char(' ')?;
                }
                value(item, f)?;
            }
            f.write_char(']')
        }
        Value::Object(entries) => {
            f.write_char('{')?;
            for (index, (key, item)) in entries.iter().enumerate() {
                if index > 0 {
                    f.write_str(", ")?;
                }
                text(key, f)?;
                f.write_char(' ')?;
                value(item, f)?;
            }
            f.write_char('}')
        }
    }
}

fn text(text: &str, f: &mut Formatter<'_>) -> fmt::Result {
    f.write_char('"')?;
    for c in text.chars() {
        match c {
            '"' => f.write_str("\\\"")?,
            '\\' => f.write_str("\\\\")?,
            '\n' => f.write_str("\\n")?,
            '\r' => f.write_str("\\r")?,
            '\t' => f.write_str("\\t")?,
            // All control characters are below U+00A0, so four digits are enough.
            c if c.is_control() => write!(f, "\\u{:04x}", u32::from(c))?,
            c => f.write_char(c)?,
        }
    }
    f.write_char('"')
}
