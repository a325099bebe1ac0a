//! Makes program output safe to print: without escape sequences or CI commands, and of bounded
//! length.

use std::borrow::{Borrow, Cow};

/// Removes ANSI control sequences, replaces the characters that [`is_unprintable`] matches, and
/// escapes CI commands.
///
/// Such text could move the cursor, reorder text, imitate the report's own styles, or control a CI
/// job.
pub fn printable(text: &str) -> String {
    let mut result = String::with_capacity(text.len());
    let mut chars = text.chars().peekable();
    while let Some(char) = chars.next() {
        match char {
            '\u{1b}' if chars.next_if_eq(&'[').is_some() => {
                while chars.next_if(|next| (' '..='?').contains(next)).is_some() {}
                chars.next_if(|next| ('@'..='~').contains(next));
            }
            '\r' if matches!(chars.peek(), None | Some('\n')) => {}
            _ if is_unprintable(char) => result.push('\u{fffd}'),
            _ => result.push(char),
        }
    }
    escape_ci_commands(&result)
}

/// Returns the text of a line without its ECMA-48 escape sequences, such as colours and hyperlinks,
/// and without a trailing carriage return.
pub fn plain_text(line: &str) -> Cow<'_, str> {
    let line = line.trim_end_matches('\r');
    if !line.contains('\u{1b}') {
        return line.into();
    }
    let mut result = String::with_capacity(line.len());
    let mut chars = line.chars().peekable();
    while let Some(char) = chars.next() {
        if char != '\u{1b}' {
            result.push(char);
        } else if chars.next_if_eq(&']').is_some() {
            // An operating system command ends with BEL or with the escape sequence ST.
            while chars.next_if(|next| !matches!(next, '\u{7}' | '\u{1b}')).is_some() {}
            chars.next_if_eq(&'\u{7}');
        } else {
            let last = if chars.next_if_eq(&'[').is_some() { '?' } else { '/' };
            while chars.next_if(|next| (' '..=last).contains(next)).is_some() {}
            chars.next_if(|next| ('0'..='~').contains(next));
        }
    }
    result.into()
}

/// Like [`printable`], but returns `None` if that would not change the text.
pub fn sanitize(text: &str) -> Option<String> {
    let is_plain = text.bytes().all(|byte| matches!(byte, b' '..=b'~'))
        && !text.contains("::")
        && !text.contains("##");
    if is_plain { None } else { Some(printable(text)).filter(|result| result != text) }
}

/// Like [`printable`], but returns one line of at most `chars_max` characters.
pub fn one_line(text: &str, chars_max: usize) -> String {
    let text = printable(text).replace(['\n', '\t'], " ");
    if text.chars().nth(chars_max).is_none() {
        return text;
    }
    text.chars().take(chars_max.saturating_sub(1)).chain(['…']).collect()
}

/// Returns a note with a full stop, and with a capital letter unless it begins with one of `names`. Leaves a
/// quotation of several lines unchanged.
pub fn sentence(note: &str, names: &[&str]) -> String {
    let mut text = note.trim_end().to_owned();
    let first = text.split(' ').next().unwrap_or_default();
    if first.chars().all(|char| char.is_ascii_lowercase()) && !names.contains(&first) {
        text.get_mut(..1).into_iter().for_each(str::make_ascii_uppercase);
    }

    let is_complete = text.ends_with(['.', '!', '?', '…']) || text.contains('\n');
    text + if is_complete { "" } else { "." }
}

/// Joins the first `count_max` names, and counts the others: `a, b and 3 more`.
pub fn list_names<T: Borrow<str>>(
    names: impl ExactSizeIterator<Item = T>,
    count_max: usize,
) -> String {
    let omitted = names.len().saturating_sub(count_max);
    let listed = Vec::from_iter(names.take(count_max)).join(", ");
    if omitted == 0 { listed } else { format!("{listed} and {omitted} more") }
}

/// Returns true for control characters other than newline and tab, line and paragraph separators,
/// bidirectional controls, and the characters that XML cannot represent.
pub fn is_unprintable(char: char) -> bool {
    match char {
        '\n' | '\t' => false,
        '\u{61c}' | '\u{200e}' | '\u{200f}' | '\u{2028}'..='\u{202e}' => true,
        '\u{2066}'..='\u{2069}' | '\u{fffe}' | '\u{ffff}' => true,
        _ => char.is_control(),
    }
}

/// Inserts a backslash into the logging commands of GitHub Actions (`::error::` at the start of a
/// line, `##[error]` anywhere) and Azure Pipelines (`##vso[`).
pub fn escape_ci_commands(text: &str) -> String {
    let mut result = String::with_capacity(text.len());
    for line in text.split_inclusive('\n') {
        let (indent, rest) = line.split_at(line.len() - line.trim_start().len());
        // IPv6 addresses such as `::1` and `::ffff:10.0.0.1` are not commands.
        let is_command = rest.strip_prefix("::").is_some_and(|name| {
            let after = name.trim_start_matches(|c: char| c.is_ascii_alphabetic() || c == '-');
            after.len() < name.len() && (after.starts_with(' ') || after.starts_with("::"))
        });
        result.extend([indent, if is_command { "\\" } else { "" }, rest]);
    }
    result.replace("##[", "##\\[").replace("##vso[", "##vso\\[")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn escape_sequences_are_removed_and_long_text_is_truncated() {
        assert_eq!(printable("\u{1b}[1;31mred\u{1b}[0m\r\na\rb"), "red\na\u{fffd}b");
        assert_eq!(
            printable("\u{1b}]0;x\u{7}\u{9b}\u{202e}"),
            "\u{fffd}]0;x\u{fffd}\u{fffd}\u{fffd}"
        );
        assert_eq!(one_line("ab\ncd", 5), "ab cd");
        assert_eq!(one_line("äb\ncde", 5), "äb c…");
    }

    #[test]
    fn plain_text_has_no_colours_hyperlinks_or_carriage_return() {
        for line in [
            "\u{1b}[1;31mFATAL\u{1b}[0m: disk\r",
            "\u{1b}[38:5:9mFATAL\u{1b}(B\u{1b}[m: disk",
            "\u{1b}]8;;http://a\u{1b}\\FATAL\u{1b}]8;;\u{7}: disk",
        ] {
            assert_eq!(plain_text(line), "FATAL: disk");
        }
    }

    #[test]
    fn ci_commands_are_escaped_but_paths_and_addresses_are_not() {
        let escaped = printable("a\n \u{1b}[0m::set-env name=A::b ##[error]\n::add-mask::c");
        assert_eq!(escaped, "a\n \\::set-env name=A::b ##\\[error]\n\\::add-mask::c");
        for text in [&escaped, "std::error::Error", "::1 - GET /", "::ffff:10.0.0.1"] {
            assert_eq!(sanitize(text), None, "{text}");
        }
    }
}
