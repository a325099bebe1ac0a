//! Finds the secrets in the files that containers mount.

use std::path::Path;

use squall_container::FileSource;
use squall_yaml::{YamlNode, YamlValue};

use super::collect::{SecretCollector, may_contain_secrets};
use super::forms::is_location;
use super::names::is_secret_name;

/// The extensions of configuration files. A file without an extension is also one.
const CONFIGURATION_EXTENSIONS: &str =
    "cfg cnf conf config hcl ini json properties template tmpl toml txt xml yaml yml";

/// A larger file is considered data.
const FILE_MAX_BYTES: usize = 256 << 10;

const QUOTES: [char; 2] = ['"', '\''];

impl SecretCollector {
    /// Scans a file, or the files below a directory. They do not become inputs of the plan.
    pub(super) fn scan_mount(&mut self, source: &FileSource, path: &str) {
        let root = source.find(path);
        if source.check(&root).is_err() {
            return;
        }
        let tree = source.view().tree(&root);
        for entry in tree.entries.keys() {
            let bytes = tree.contents(entry).filter(|bytes| bytes.len() <= FILE_MAX_BYTES);
            let name = entry.file_name().or(root.file_name()).and_then(|name| name.to_str());
            if let (Some(name), Some(Ok(text))) = (name, bytes.map(std::str::from_utf8)) {
                self.scan_mounted_file(name, text);
            }
        }
    }

    pub(super) fn scan_mounted_file(&mut self, name: &str, text: &str) {
        self.without_public_names(|collector| collector.scan_by_format(name, text));
    }

    /// Scans a file according to its format. Source code and lock files are skipped, because their
    /// identifiers and checksums resemble secrets.
    fn scan_by_format(&mut self, name: &str, text: &str) {
        let extension = Path::new(name).extension().and_then(|extension| extension.to_str());
        let is_configuration = extension
            .is_none_or(|extension| CONFIGURATION_EXTENSIONS.split(' ').any(|it| it == extension));
        if name.ends_with(".env") || name.starts_with(".env.") {
            self.scan_env_file(text);
        } else if extension == Some("sh") {
            self.scan_file(name, text);
            self.scan_script(text);
        } else if is_configuration && !text.starts_with("#!") && !name.contains("-lock.") {
            self.scan_file(name, text);
            let is_yaml = matches!(extension, Some("json" | "yaml" | "yml"));
            match (is_yaml || text.starts_with('{')).then(|| squall_yaml::parse_all(name, text)) {
                Some(Ok(roots)) => roots.iter().for_each(|root| self.scan_settings("", root)),
                _ => text.lines().for_each(|line| self.scan_line(line)),
            }
        } else if extension == Some("sql") || may_contain_secrets(name) {
            self.scan_file(name, text);
        }
    }

    /// Scans a JSON or YAML value that is stored under `key`.
    fn scan_settings(&mut self, key: &str, node: &YamlNode) {
        match &node.value {
            YamlValue::Map(entries) => {
                entries.iter().for_each(|(name, value)| self.scan_settings(&name.text, value));
            }
            // In a Compose file, `secrets` lists names.
            YamlValue::List(_) if key == "secrets" => {}
            YamlValue::List(items) => items.iter().for_each(|item| self.scan_settings(key, item)),
            YamlValue::Text(text) | YamlValue::Number(text) if !is_reference(text) => {
                self.scan_setting(key, text);
            }
            _ => {}
        }
    }

    /// Scans a line of any other format.
    fn scan_line(&mut self, line: &str) {
        self.scan_setting("", line);
        let (mut rest, mut follows_quote, mut is_inline) = (line, false, false);
        while let Some(start) = rest.find(is_name_char) {
            let (skipped, text) = rest.split_at(start);
            if skipped.trim_start().starts_with('#') {
                break;
            }
            follows_quote |= skipped.contains(QUOTES);
            is_inline |= skipped.contains('{');
            let name = leading_name(text);
            rest = &text[name.len()..];
            if skipped.ends_with(QUOTES) {
                rest = rest.strip_prefix(QUOTES).unwrap_or(rest);
            }
            if is_secret_name(name)
                && let Some((value, after)) = split_value(rest, follows_quote, is_inline)
            {
                if !is_reference(value) {
                    self.scan_variable(name, value);
                }
                rest = after;
            }
        }
    }
}

/// Splits the text after a name into its value and the remainder: `= VALUE`, `: VALUE`, `>VALUE<`,
/// or the only argument of a directive. After a quote the name may be part of a message, so the
/// value must be quoted. In an inline table, a comma or a brace ends the value.
fn split_value(text: &str, follows_quote: bool, is_inline: bool) -> Option<(&str, &str)> {
    if let Some(content) = text.strip_prefix('>') {
        return Some(content.split_once('<').unwrap_or((content, "")));
    }
    // In `auth:8080`, the name is a host.
    let is_separated = |rest: &&str| rest.starts_with([' ', '\t', '"', '\'']);
    let trimmed = text.trim_start();
    let assigned = trimmed.strip_prefix('=').or(trimmed.strip_prefix(':').filter(is_separated));
    let value = assigned.or(text.strip_prefix([' ', '\t']))?.trim_start_matches([' ', '\t', '[']);
    if let Some(quote) = value.chars().next().filter(|c| QUOTES.contains(c)) {
        return Some(value[1..].split_once(quote).unwrap_or((&value[1..], "")));
    }
    if follows_quote {
        return None;
    }
    if assigned.is_some() {
        let is_end = |(index, c): &(usize, char)| {
            (is_inline && ",}".contains(*c))
                || ("#;".contains(*c) && value[..*index].ends_with(' '))
        };
        let end = value.char_indices().find(is_end).map_or(value.len(), |(index, _)| index);
        return Some(value.split_at(end));
    }
    let (word, rest) = value.split_once(char::is_whitespace).unwrap_or((value, ""));
    let (word, rest) = (word.trim_end_matches(';'), rest.trim_start());
    let is_address = word.rsplit_once(':').is_some_and(|(_, port)| port.parse::<u16>().is_ok());
    let is_last = rest.is_empty() || rest.starts_with('#');
    (is_last && !is_address && !word.starts_with('$')).then_some((word, rest))
}

/// Returns true for a template or a path, which refers to a secret but does not contain it.
fn is_reference(value: &str) -> bool {
    let is_path = (value.starts_with('/') || value.starts_with("./")) && is_location(value);
    is_path || value == "{" || value.starts_with("{{")
}

fn leading_name(text: &str) -> &str {
    &text[..text.find(|c| !is_name_char(c)).unwrap_or(text.len())]
}

fn is_name_char(c: char) -> bool {
    c.is_ascii_alphanumeric() || "_-.".contains(c)
}
