//! Parses initdb and pg_basebackup options, and splits command lines.

use serde::{Deserialize as _, Deserializer};
use squall_yaml::{Either, FileProblems, OrderedMap, YamlNode, YamlValue};

use super::tree;

/// initdb options that the agent sets itself (Patroni's `bootstrap.py`).
const NOT_FOR_INITDB: &[&str] = &["pgdata", "nosync", "pwfile", "sync-only", "version", "username"];
/// pg_basebackup options that the agent sets itself (Patroni's `bootstrap.py`).
const NOT_FOR_BASEBACKUP: &[&str] = &[
    "pgdata",
    "format",
    "wal-method",
    "xlog-method",
    "gzip",
    "version",
    "compress",
    "dbname",
    "host",
    "port",
    "username",
    "password",
];

/// Converts a list such as `[data-checksums, {encoding: UTF8}]`, or a mapping, to command line
/// options.
pub(super) fn read<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<String>, D::Error> {
    type Pairs = OrderedMap<String, String>;
    let pairs = |pairs: Pairs| pairs.0.into_iter().map(|(name, value)| format!("--{name}={value}"));
    let options = Either::<Pairs, Vec<Either<Pairs, String>>>::deserialize(deserializer)?;
    let mut read = Vec::new();
    match options {
        Either::Left(options) => read.extend(pairs(options)),
        Either::Right(options) => {
            for option in options {
                match option {
                    Either::Left(options) => read.extend(pairs(options)),
                    Either::Right(option) => read.push(format!("--{option}")),
                }
            }
        }
    }
    Ok(read)
}

/// Reports options that are malformed or reserved for the agent.
pub(super) fn check(root: &YamlNode, problems: &mut FileProblems) {
    for (path, taken) in
        [("bootstrap.initdb", NOT_FOR_INITDB), ("postgresql.basebackup", NOT_FOR_BASEBACKUP)]
    {
        for (line, option) in tree::find(root, path).map(names).unwrap_or_default() {
            let odd = |c: char| !(c.is_ascii_alphanumeric() || c == '-');
            if option.is_empty() || option.starts_with('-') || option.contains(odd) {
                let why = "is not a valid option; write options without leading dashes";
                problems.add(line, format!("{path}: `{option}` {why}"));
            } else if taken.contains(&option) {
                let message = format!("{path}: the option `{option}` is reserved for Patroni");
                problems.add(line, message);
            }
        }
    }
}

/// Returns the option names in a list or mapping, with their line numbers.
fn names(node: &YamlNode) -> Vec<(u32, &str)> {
    match &node.value {
        YamlValue::Map(pairs) => {
            let keys = pairs.iter().map(|(key, _)| (key.line, &*key.text));
            keys.collect()
        }
        YamlValue::List(nodes) => {
            let each = nodes.iter().flat_map(|node| match node.text() {
                Some(text) => vec![(node.line, text)],
                None => names(node),
            });
            each.collect()
        }
        _ => Vec::new(),
    }
}

/// Splits a command line into arguments like a shell, handling only quotes and backslashes.
pub(super) fn split_args(line: &str) -> Result<Vec<String>, &'static str> {
    let mut words = Vec::new();
    let mut word: Option<String> = None;
    let mut letters = line.chars();
    while let Some(letter) = letters.next() {
        match letter {
            '\'' => {
                let word = word.get_or_insert_default();
                loop {
                    match letters.next().ok_or("a quote is not closed")? {
                        '\'' => break,
                        letter => word.push(letter),
                    }
                }
            }
            '"' => {
                let word = word.get_or_insert_default();
                loop {
                    match letters.next().ok_or("a quote is not closed")? {
                        '"' => break,
                        '\\' => match letters.next().ok_or("a quote is not closed")? {
                            letter @ ('"' | '\\') => word.push(letter),
                            letter => word.extend(['\\', letter]),
                        },
                        letter => word.push(letter),
                    }
                }
            }
            '\\' => {
                let letter = letters.next().ok_or("trailing backslash")?;
                word.get_or_insert_default().push(letter);
            }
            letter if letter.is_whitespace() => words.extend(word.take()),
            letter => word.get_or_insert_default().push(letter),
        }
    }
    words.extend(word);
    if words.is_empty() { Err("no command") } else { Ok(words) }
}

#[cfg(test)]
mod tests {
    use super::split_args;

    #[test]
    fn command_line_is_split_like_a_shell() {
        let line = r#" /bin/x  -c 'a "b" c'd "e \"f\" \n" g\ h '' "#;
        let split = split_args(line).expect("the command line is valid");
        assert_eq!(split, ["/bin/x", "-c", "a \"b\" cd", "e \"f\" \\n", "g h", ""]);
        for wrong in ["", "  ", "'a", "\"a\\", "a\\"] {
            assert!(split_args(wrong).is_err(), "{wrong}");
        }
    }
}
