//! Matches a sample of a command's output against the whole output, and updates the sample.
//!
//! In a sample, a line `...` omits any number of lines, and `...` within a line omits text of that
//! line. Everything else must match, from the first line to the last. All lines end with a newline.

use std::sync::LazyLock;

use regex::Regex;

/// Matches omitted lines or omitted text.
static ELISION: LazyLock<Regex> = LazyLock::new(|| Regex::new(r"(?m)^\.\.\.\n|\.\.\.").unwrap());

/// Matches a hash, or a number with an optional unit of time.
const NUMBER: &str = r"(?-u:\b[0-9a-f]{7,}\b|[0-9]+(?:\.[0-9]+)?(?: m?s\b)?)";

/// Returns `sample` if it matches `output`, or else `sample` with the numbers and hashes of `output`.
///
/// # Errors
///
/// If the text differs too, returns the first line of `sample` that does not match, or `None` if
/// `output` continues after the last line.
pub(super) fn update<'a>(sample: &'a str, output: &str) -> Result<String, Option<&'a str>> {
    let exact = fill(sample, output, regex::escape);
    exact.or_else(|| fill(sample, output, with_any_numbers)).ok_or_else(|| {
        let mut start = String::new();
        sample.lines().find(|line| {
            start.extend([*line, "\n"]);
            fill(&format!("{start}...\n"), output, with_any_numbers).is_none()
        })
    })
}

/// Replaces each text between the elisions of `sample` with the part of `output` that it matches.
/// `pattern` converts such a text to a regular expression without capture groups.
fn fill(sample: &str, output: &str, pattern: fn(&str) -> String) -> Option<String> {
    let elisions = ELISION.find_iter(sample).map(|found| found.as_str());
    let elisions: Vec<&str> = elisions.chain([""]).collect();
    let mut whole = String::from(r"\A");
    for (text, elision) in ELISION.split(sample).zip(&elisions) {
        let omitted = match *elision {
            "...\n" => r"(?:.*\n)*?",
            "..." => ".*?",
            _ => r"\z",
        };
        whole.push_str(&format!("({}){omitted}", pattern(text)));
    }
    let captures = Regex::new(&whole).unwrap().captures(output)?;
    let texts = captures.iter().skip(1).map(|text| text.unwrap().as_str());
    Some(texts.zip(elisions).flat_map(|(text, elision)| [text, elision]).collect())
}

/// Returns a pattern for `text` with any numbers and hashes, and so with any column widths.
fn with_any_numbers(text: &str) -> String {
    static NUMBERS: LazyLock<Regex> = LazyLock::new(|| Regex::new(NUMBER).unwrap());
    static SPACES: LazyLock<Regex> = LazyLock::new(|| Regex::new(" +").unwrap());
    let words = NUMBERS.split(text).map(regex::escape);
    let words = words.map(|words| SPACES.replace_all(&words, " +").into_owned());
    words.collect::<Vec<_>>().join(NUMBER)
}

#[test]
fn matching_sample_is_unchanged() {
    let output = "a (1)\nb 2\nb 3\nthe end\n";
    for sample in [output, "...\n", "a (1)\n...\n", "...\nb 3\n...\n", "...\nt...e...d\n"] {
        assert_eq!(update(sample, output).as_deref(), Ok(sample));
    }
    assert_eq!(update("", "").as_deref(), Ok(""));
}

#[test]
fn changed_missing_and_reordered_lines_do_not_match() {
    for (sample, line) in [
        ("one\ntoo\nthree\n", Some("too")),
        ("two\nthree\n", Some("two")),
        ("one\nthree\n", Some("three")),
        ("one\ntwo\n", None),
        ("", None),
        ("one\ntwo\nthree\nfour\n", Some("four")),
        ("...\ntwo\n...\none\n...\n", Some("one")),
        ("...\ntwo\n...\ntwo\n...\n", Some("two")),
        ("...\nwo\n...\n", Some("wo")),
        ("...\ntw\n...\n", Some("tw")),
        // The texts around an elision must not overlap, and must be on one line.
        ("...\ntw...wo\n...\n", Some("tw...wo")),
        ("o...wo\n...\n", Some("o...wo")),
    ] {
        assert_eq!(update(sample, "one\ntwo\nthree\n"), Err(line), "{sample}");
    }
}

#[test]
fn numbers_and_hashes_are_updated_and_elisions_are_kept() {
    let output = "shop\n  total  1000  in 1.02 s (7 ms, trace fedcbafedcbafedc)\nreplay\n";
    let sample = "...\n  total   999  in 965.8 ms (..., trace 719bb748748b16d5)\n...\n";
    let updated = "...\n  total  1000  in 1.02 s (..., trace fedcbafedcbafedc)\n...\n";
    assert_eq!(update(sample, output).as_deref(), Ok(updated));
}
