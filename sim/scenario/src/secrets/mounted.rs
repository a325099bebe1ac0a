//! Finds the secrets in the files that containers mount.

use std::path::Path;

use squall_container::FileSource;
use squall_yaml::{YamlNode, YamlValue};

use super::collect::{SecretCollector, may_contain_secrets, text_at};
use super::forms::{is_location, is_version};
use super::names::{is_secret_entry, is_secret_name, is_word_of, words};

/// The extensions of configuration files. A file without an extension is also one.
const CONFIGURATION_EXTENSIONS: &str =
    "cfg cnf conf config hcl ini json properties template tmpl toml txt xml yaml yml";

/// A larger file is considered data.
const FILE_MAX_BYTES: usize = 256 << 10;

/// The limit for all mounts together. Each file and directory also counts as `ENTRY_BYTES`.
pub(super) const TOTAL_MAX_BYTES: usize = 32 << 20;
const ENTRY_BYTES: usize = 1 << 10;

const QUOTES: [char; 2] = ['"', '\''];

/// How a project uses a file, which determines the values in it that may be secrets.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum FileKind {
    /// A manifest, or a file that is mounted individually.
    #[default]
    Individual,
    /// The contents of a secret, whose long values are masked whatever their names.
    Secret,
    /// A file in a mounted directory. It may be data, so it is not scanned for tokens.
    InDirectory,
}

impl SecretCollector {
    /// Scans a file, or the files below a directory. They do not become inputs of the plan.
    pub(super) fn scan_mount(&mut self, source: &FileSource, path: &str) {
        let root = source.find(path);
        if self.scanned_bytes >= TOTAL_MAX_BYTES || source.check(&root).is_err() {
            return;
        }
        let tree = source.view().tree(&root);
        for entry in tree.entries.keys() {
            let is_root = entry.as_os_str().is_empty();
            let kind = if is_root { FileKind::Individual } else { FileKind::InDirectory };
            let is_new = self.scanned_paths.insert((tree.local_path(entry), kind));
            if (is_root && !is_new) || self.scanned_bytes >= TOTAL_MAX_BYTES {
                return;
            }
            let bytes = tree.contents(entry).filter(|it| is_new && it.len() <= FILE_MAX_BYTES);
            self.scanned_bytes += ENTRY_BYTES + bytes.map_or(0, <[u8]>::len);
            let name = entry.file_name().or(root.file_name()).and_then(|name| name.to_str());
            if let (Some(name), Some(Ok(text))) = (name, bytes.map(std::str::from_utf8)) {
                self.scan_mounted_file(name, text, kind);
            }
        }
    }

    pub(super) fn scan_mounted_file(&mut self, name: &str, text: &str, kind: FileKind) {
        self.without_public_names(|collector| {
            if name.ends_with(".env") || name.starts_with(".env.") {
                collector.scan_env_file(text);
            } else {
                let previous = std::mem::replace(&mut collector.file_kind, kind);
                collector.scan_by_format(name, text);
                collector.file_kind = previous;
            }
        });
    }

    /// Scans a file according to its format. Source code and lock files are skipped, because their
    /// identifiers and checksums resemble secrets.
    fn scan_by_format(&mut self, name: &str, text: &str) {
        let extension = Path::new(name).extension().and_then(|extension| extension.to_str());
        let is_configuration = extension
            .is_none_or(|extension| CONFIGURATION_EXTENSIONS.split(' ').any(|it| it == extension));
        if matches!(extension, Some("sh" | "sql")) || may_contain_secrets(name) {
            self.scan_file(name, text);
        }
        if extension == Some("sh") {
            self.scan_script(text);
        } else if is_configuration && !text.starts_with("#!") && !name.contains("-lock.") {
            self.scan_text(text);
            let is_yaml = matches!(extension, Some("json" | "yaml" | "yml"));
            match (is_yaml || text.starts_with('{')).then(|| squall_yaml::parse_all(name, text)) {
                Some(Ok(roots)) => roots.iter().for_each(|root| self.scan_settings("", root)),
                _ => text.lines().for_each(|line| self.scan_line(line)),
            }
        }
    }

    /// Scans a JSON or YAML value that is stored under `key`.
    fn scan_settings(&mut self, key: &str, node: &YamlNode) {
        match &node.value {
            YamlValue::Map(entries) => {
                let name = text_at(node, "name").or(text_at(node, "key"));
                if let (Some(name), Some(value)) = (name, text_at(node, "value")) {
                    self.scan_entry(name, value);
                }
                for (name, value) in entries {
                    self.scan_settings(&name.text, value);
                    if let Some(text) = value.text().filter(|_| is_secret_entry(key, &name.text)) {
                        self.scan_entry(key, text);
                    }
                }
            }
            // In a Compose file, `secrets` lists names.
            YamlValue::List(_) if key == "secrets" => {}
            YamlValue::List(items) => items.iter().for_each(|item| self.scan_settings(key, item)),
            YamlValue::Text(text) | YamlValue::Number(text) => self.scan_entry(key, text),
            _ => {}
        }
    }

    /// Scans a line of any other format.
    fn scan_line(&mut self, line: &str) {
        // In `KEY=Some words`, the first word is not the value of a variable.
        let assignment = line.trim_start().split_once('=').filter(|(key, _)| {
            !key.starts_with('-') && key.chars().all(is_name_char) && is_secret_name(key)
        });
        self.scan_setting("", assignment.map_or(line, |(_, value)| value));
        if let (FileKind::Secret, Some((key, value))) =
            (self.file_kind, line.split_once(['=', ':']))
            && let Some(key) = key.split_whitespace().last().filter(|_| !value.starts_with("//"))
        {
            self.add_setting(key, value.trim().trim_matches(QUOTES));
        }
        let mut rest = line;
        let mut follows_quote = false;
        let mut is_inline = false;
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
                rest = rest.trim_prefix(QUOTES);
                // XML attributes, as in `name="password" value="…"`.
                rest = rest.trim_start().strip_prefix("value").unwrap_or(rest);
            }
            if is_secret_name(name)
                && let Some((value, after)) = split_value(rest, follows_quote, is_inline)
            {
                self.scan_entry(name, value);
                rest = after;
            }
        }
    }

    /// Scans a key and its value. Messages and dependencies can have keys such as
    /// `invalid_credentials` and `cookie`, so the key of such a value is ignored.
    fn scan_entry(&mut self, key: &str, value: &str) {
        let value = value.trim();
        let is_message = self.file_kind == FileKind::InDirectory && is_message(key, value);
        if self.file_kind == FileKind::Secret {
            self.add_setting(key, value);
        }
        let is_ordinary = self.file_kind != FileKind::Secret && (is_message || is_version(value));
        if is_ordinary || is_word_of(key, value) {
            self.scan_setting("", value);
        } else if !is_reference(value) {
            self.scan_setting(key, value);
        }
    }
}

/// Returns true for a sentence about its key, such as `wrong_password: Wrong password`.
fn is_message(key: &str, value: &str) -> bool {
    let [_, .., subject] = &words(key)[..] else { return false };
    value.starts_with(char::is_uppercase)
        && value.contains(' ')
        && !value.contains(|c: char| c.is_ascii_digit())
        && words(value).contains(subject)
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
    let word = word.trim_end_matches(';');
    let rest = rest.trim_start();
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
