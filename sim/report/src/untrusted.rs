//! Makes program output safe to print: without escape sequences, and of bounded length.

/// Removes ANSI control sequences, and replaces other control characters except newlines and tabs.
///
/// Such characters could move the cursor, reorder text or imitate the report's own styles.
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
            '\n' | '\t' => result.push(char),
            // Line and paragraph separators, and bidirectional overrides.
            '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}' => result.push('\u{fffd}'),
            _ if char.is_control() => result.push('\u{fffd}'),
            _ => result.push(char),
        }
    }
    result
}

/// Like [`printable`], but returns one line of at most `chars_max` characters.
pub fn one_line(text: &str, chars_max: usize) -> String {
    let text = printable(text).replace(['\n', '\t'], " ");
    if text.chars().nth(chars_max).is_none() {
        return text;
    }
    text.chars().take(chars_max.saturating_sub(1)).chain(['…']).collect()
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
}
