//! Normalizes environment variable names, so that `APP_DB_HOST`, `DBHOST` and `db.host` are
//! equivalent.

use std::collections::BTreeMap;

/// Returns the last two words of a variable name, concatenated and in upper case.
pub(crate) fn name_suffix(name: &str) -> String {
    let words: Vec<&str> =
        name.split(|c: char| !c.is_ascii_alphanumeric()).filter(|word| !word.is_empty()).collect();
    let from = words.len().saturating_sub(2);
    words[from..].concat().to_ascii_uppercase()
}

/// Returns the name and value of the first non-empty variable whose [`name_suffix`] matches.
pub(crate) fn find(
    env: &BTreeMap<String, String>,
    is_meant: impl Fn(&str) -> bool,
) -> Option<(&str, &str)> {
    env.iter()
        .filter(|(_, value)| !value.trim().is_empty())
        .find(|(name, _)| is_meant(&name_suffix(name)))
        .map(|(name, value)| (name.as_str(), value.as_str()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn environment_variable_suffix_is_the_last_two_words_of_its_name() {
        for (name, expected) in [
            ("PORT", "PORT"),
            ("DB_PORT", "DBPORT"),
            ("APP_DB_HOST", "DBHOST"),
            ("spring.datasource.url", "DATASOURCEURL"),
            ("ConnectionStrings__Main", "CONNECTIONSTRINGSMAIN"),
            ("", ""),
        ] {
            assert_eq!(name_suffix(name), expected);
        }
    }
}
