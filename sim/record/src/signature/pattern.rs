//! Replaces the parts of a message that differ between runs: ids, times, addresses and numbers.

use std::collections::{BTreeMap, BTreeSet};

const WILDCARD: &str = "*";

const PATTERN_CHARS_MAX: usize = 200;

/// Minimum number of messages from which [`generalize`] derives a pattern.
const MESSAGES_MIN: usize = 3;

/// Returns one line with `*` in place of each word that has digits or is hexadecimal. Such words with
/// only punctuation between them, such as the items of a list, become one.
pub fn from_message(message: &str) -> String {
    let mut pattern = String::new();
    for token in tokens(message) {
        let parts = || token.split(['-', '_']);
        if !parts().any(is_variable) {
            pattern.push_str(token);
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
            pattern.push_str(WILDCARD);
        } else if let Some(length) = before.ends_with(WILDCARD).then_some(before.len()) {
            pattern.truncate(length);
        } else {
            pattern.push_str(WILDCARD);
        }
    }
    let line = Vec::from_iter(pattern.split_whitespace()).join(" ");
    String::from_iter(line.chars().take(PATTERN_CHARS_MAX)).trim_end().to_owned()
}

/// Finds the ids that have no digits, by comparing the patterns of all failures of one check. Returns
/// each pattern with `*` in place of the words that occur in no other, if that makes several of them
/// equal and replaces at most half of the words.
pub(crate) fn generalize(patterns: &[&str]) -> Vec<String> {
    let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
    for word in patterns.iter().flat_map(|it| BTreeSet::from_iter(words(it))) {
        *counts.entry(word).or_default() += 1;
    }
    let is_unique = |token: &str| counts.get(token) == Some(&1);
    let templates = Vec::from_iter(patterns.iter().map(|pattern| {
        String::from_iter(tokens(pattern).map(|it| if is_unique(it) { WILDCARD } else { it }))
    }));
    let mut sizes: BTreeMap<&str, usize> = BTreeMap::new();
    for template in &templates {
        *sizes.entry(template.as_str()).or_default() += 1;
    }
    let all = patterns.iter().zip(&templates).map(|(pattern, template)| {
        let replaced = words(pattern).filter(|word| is_unique(word)).count();
        if sizes[template.as_str()] >= MESSAGES_MIN && 2 * replaced <= words(pattern).count() {
            template.clone()
        } else {
            (*pattern).to_owned()
        }
    });
    all.collect()
}

/// Returns true if two patterns differ only in words for which one of them has `*`.
pub(super) fn matches(one: &str, other: &str) -> bool {
    tokens(one).count() == tokens(other).count()
        && tokens(one).zip(tokens(other)).all(|(a, b)| a == b || a == WILDCARD || b == WILDCARD)
}

/// Returns true if `general` differs from `specific` only in words for which it has `*`.
pub(super) fn covers(general: &str, specific: &str) -> bool {
    matches(general, specific)
        && tokens(general).zip(tokens(specific)).all(|(a, b)| a == b || a == WILDCARD)
}

fn is_variable(word: &str) -> bool {
    word.chars().any(|char| char.is_ascii_digit())
        || (word.len() >= 4 && word.chars().all(|char| char.is_ascii_hexdigit()))
}

fn words(text: &str) -> impl Iterator<Item = &str> {
    tokens(text).filter(|token| token.starts_with(is_in_word))
}

/// Splits a text into words and the separators between them.
fn tokens(mut text: &str) -> impl Iterator<Item = &str> {
    std::iter::from_fn(move || {
        let is_word = is_in_word(text.chars().next()?);
        let end = text.find(|char: char| is_in_word(char) != is_word).unwrap_or(text.len());
        let (token, rest) = text.split_at(end);
        text = rest;
        Some(token)
    })
}

fn is_in_word(char: char) -> bool {
    char.is_alphanumeric() || matches!(char, '-' | '_' | '*')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_times_addresses_and_counts_are_replaced() {
        for (message, expected) in [
            ("order 0cc0062c-abcd-4341-aa82-7e8d5e0dbdb6 is lost", "order * is lost"),
            ("order ord_beefcafe, token Zx-9_Qpl", "order *, token *"),
            ("at 2025-01-01 12:00:01.5 after 3ms", "at * after *"),
            ("10.0.0.7:5432 refused <Conn at 0x7fde39e172d0>", "* refused <Conn at *>"),
            ("missing [1, 22, -3]\n of 40", "missing [*] of *"),
            ("app.py:32: AssertionError: 500 == 201", "app.py:*: AssertionError: * == *"),
            ("FAIL: test_v2_refund, TestGetOrder", "FAIL: test_refund*, TestGetOrder"),
        ] {
            assert_eq!(from_message(message), expected);
        }
    }

    #[test]
    fn words_are_generalized_only_if_several_similar_messages_never_repeat_them() {
        let ids = ["order qwrt of AX lost", "order zpxv of BY lost", "order * of CZ lost"];
        let others = ["order lost", "order duplicated", "E: no route", "E: bad sum", "E: too late"];
        let all = generalize(&[&ids[..], &others[..]].concat());
        assert_eq!(all[..3], ["order * of * lost"; 3]);
        assert_eq!(all[3..], others);
        assert!(matches(&all[0], ids[0]) && !matches("order *", "order * lost"));
    }
}
