//! Replaces the parts of a message that differ between runs: ids, times, addresses and numbers.

const WILDCARD: char = '*';

const PATTERN_CHARS_MAX: usize = 200;

/// The parts of dates and durations that have no digits.
const TIME_WORDS: &str =
    "Mon Tue Wed Thu Fri Sat Sun Jan Feb Mar Apr May Jun Jul Aug Sep Oct Nov Dec s ms us µs ns";

/// Returns one line with `*` in place of each variable part. Variable parts with only punctuation
/// between them, such as the items of a list, become one.
pub(super) fn from_message(message: &str) -> String {
    let is_in_token = |char: char| char.is_alphanumeric() || matches!(char, '-' | '_');
    let chars = Vec::from_iter(message.chars());
    let mut pattern = String::new();
    for token in chars.chunk_by(|one, next| is_in_token(*one) == is_in_token(*next)) {
        let token = String::from_iter(token);
        let parts = || token.split(['-', '_']);
        if !parts().any(is_variable) {
            pattern.push_str(&token);
            continue;
        }
        // An identifier such as `test_v2_refund` keeps its words.
        let words = Vec::from_iter(parts().filter(|part| {
            part.len() >= 4 && part.chars().all(char::is_lowercase) && !is_variable(part)
        }));
        let is_separator = |char: char| !char.is_alphanumeric() && !"*=<>".contains(char);
        let before = pattern.trim_end_matches(is_separator);
        if words.len() >= 2 {
            pattern.push_str(&words.join("_"));
            pattern.push(WILDCARD);
        } else if let Some(length) = before.ends_with(WILDCARD).then_some(before.len()) {
            pattern.truncate(length);
        } else {
            pattern.push(WILDCARD);
        }
    }
    let line = Vec::from_iter(pattern.split_whitespace()).join(" ");
    String::from_iter(line.chars().take(PATTERN_CHARS_MAX)).trim_end().to_owned()
}

fn is_variable(word: &str) -> bool {
    word.chars().any(|char| char.is_ascii_digit())
        || (word.len() >= 4 && word.chars().all(|char| char.is_ascii_hexdigit()))
        || TIME_WORDS.split(' ').any(|known| known == word)
        || has_random_case(word)
}

/// Returns true for a word in mixed case in which most runs of lowercase letters are not syllables.
fn has_random_case(word: &str) -> bool {
    let runs = word.split(|char: char| char.is_ascii_uppercase()).filter(|run| !run.is_empty());
    let is_syllable = |run: &&str| run.len() >= 2 && run.contains(['a', 'e', 'i', 'o', 'u', 'y']);
    let count = runs.clone().count();
    word.len() >= 6 && count >= 2 && 2 * runs.filter(is_syllable).count() < count
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_times_addresses_and_counts_are_replaced() {
        for (message, expected) in [
            ("order 0cc0062c-abcd-4341-aa82-7e8d5e0dbdb6 is lost", "order * is lost"),
            ("order ord_beefcafe, key xKqZtRwb, token Zx-9_Qpl", "order *, key *, token *"),
            ("at Tue Jan  5 12:00:01.5 after 3 ms", "at * after *"),
            ("10.0.0.7:5432 refused <Conn at 0x7fde39e172d0>", "* refused <Conn at *>"),
            ("missing [1, 22, -3]\n of 40", "missing [*] of *"),
            ("app.py:32: AssertionError: 500 == 201", "app.py:*: AssertionError: * == *"),
            ("FAIL: test_v2_refund, TestGetOrder", "FAIL: test_refund*, TestGetOrder"),
        ] {
            assert_eq!(from_message(message), expected);
        }
    }
}
