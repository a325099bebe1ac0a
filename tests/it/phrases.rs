//! Checks that code, messages and documentation use standard technical English.

use std::fs;

use regex::Regex;
use squall_tests::{root, texts};

/// A banned pattern and its replacement. Patterns ignore case, and also match a word in a `snake_case` name.
const BANNED: &[(&str, &str)] = &[
    ("plays?|played|playing|unplayed", "run, emulate, intercept, support or replay"),
    ("players?", "implementation"),
    ("doubles? of|squall's doubles?|the doubles|(the|a) double (is|does|has|for)", "emulator"),
    ("stand-ins?|stands? in for", "stub"),
    ("hands? over to the real", "falls back"),
    ("story|stories", "scenario"),
    ("director", "runner"),
    ("worlds?|the real stack", "platform, Docker or Kubernetes"),
    ("broken testbed", "simulator error"),
    ("judge[sd]?|judging|judge?ments?", "check, result"),
    ("shows nothing|nothing shown", "inconclusive"),
    ("figures?", "metric"),
    ("suits", "is within tolerance"),
    ("labs?", "reference system"),
    ("hall of", "incident gallery"),
    ("cures?|cured", "fix"),
    ("mend(s|ed|ing)?", "heal (a fault), fix (a bug)"),
    ("befall(s|en)?", "target"),
    ("in force", "active"),
    ("planted", "injected"),
    ("fates?", "outcome"),
    ("happenings?", "event"),
    ("remarks?", "note"),
    ("mishaps?", "run error"),
    ("journeys?", "request trace"),
    ("(stands?|stood) aside", "is preempted"),
    ("complain(s|ts?)?", "error, report"),
    ("luck|by chance", "randomness, randomly"),
    ("patience", "timeout"),
    ("nobody [a-z]+s|nobody (can|will|would|may)", "the noun: no client, no process"),
    ("(some|any|every)body|whoever|whom", "the noun: the caller, any process"),
    ("unless said otherwise", "Default: …"),
    ("folders?", "directory"),
    ("processors?", "CPU"),
    ("so many|so long", "N, this duration"),
    ("(is|are|was|were) no [a-z]+", "is not a …"),
    ("(is|are) to be", "must be, can be"),
    ("(leaves?|leaving|left) [a-z]+ away", "leave … out"),
    ("in the (mean|average)", "on average"),
    ("at the (most|least)", "at most, at least"),
];

/// Patterns in which a banned phrase is legitimate.
const ALLOWED: &[&str] = &[
    "there (is|are|was|were) no",
    "no (longer|more|fewer|less|larger|further|better)",
    "world-readable|in-the-real-world",
    r"make\('figure'",          // an HTML element
    r"processor\\t: 0",         // /proc/cpuinfo
    "updated by somebody else", // Patroni's log
    r#"seed, "story""#,         // the label of a random stream: a new one would change every run
    r#"b"whom faults befall""#, // likewise
];

/// The only file that may contain banned phrases.
const THIS_FILE: &str = "tests/it/phrases.rs";

const EXTENSIONS: [&str; 10] =
    ["rs", "md", "yaml", "yml", "toml", "sh", "py", "js", "html", "conf"];

/// Whitespace between words, including a line break inside a comment or a string.
const GAP: &str = r"(?:[ \t]|\\?\n[ \t]*(?://[/!]?|#|\*)?)+";

#[test]
fn repository_contains_no_banned_phrases() {
    let checker = PhraseChecker::new();
    let mut found = Vec::new();
    for path in texts(&EXTENSIONS) {
        let file = path.strip_prefix(root()).unwrap().display().to_string();
        if file != THIS_FILE && !file.ends_with(".min.js") {
            let violations = checker.check(&fs::read_to_string(&path).unwrap());
            found.extend(violations.iter().map(|violation| format!("{file}:{violation}")));
        }
    }
    assert!(found.is_empty(), "{}", found.join("\n"));
}

#[test]
fn banned_phrase_report_has_line_and_replacement() {
    let text =
        "fn list_folder() {}\n/// 5s unless\n/// said otherwise. Displays world-readable files.";
    assert_eq!(
        PhraseChecker::new().check(text),
        ["1: `folder`: write directory", "2: `unless\n/// said otherwise`: write Default: …"]
    );
}

struct PhraseChecker {
    /// One regular expression that finds possible matches of all banned patterns in a single pass.
    any: Regex,
    allowed: Regex,
    each: Vec<(Regex, &'static str)>,
}

impl PhraseChecker {
    fn new() -> Self {
        // Unicode word boundaries are slow.
        let compile =
            |pattern: &str| Regex::new(&format!("(?i-u){}", pattern.replace(' ', GAP))).unwrap();
        let all: Vec<&str> = BANNED.iter().map(|(pattern, _)| *pattern).collect();
        let each =
            BANNED.iter().map(|(pattern, instead)| (compile(&format!("^({pattern})$")), *instead));
        Self {
            any: compile(&format!(r"\b({})\b", all.join("|"))),
            allowed: compile(&ALLOWED.join("|")),
            each: each.collect(),
        }
    }

    /// Returns one message per banned phrase, starting with its line number.
    fn check(&self, text: &str) -> Vec<String> {
        let line_breaks =
            |allowed: &regex::Captures<'_>| "\n".repeat(allowed[0].matches('\n').count());
        let text = self.allowed.replace_all(text, line_breaks);
        let text = text.replace(r"\n", "  ").replace('_', " ");
        let describe = |found: regex::Match<'_>| {
            let (_, instead) =
                self.each.iter().find(|(rule, _)| rule.is_match(found.as_str())).unwrap();
            let line = text[..found.start()].matches('\n').count() + 1;
            format!("{line}: `{}`: write {instead}", found.as_str())
        };
        self.any.find_iter(&text).map(describe).collect()
    }
}
