//! Edits the YAML tree of a configuration, so that `PATRONI_*` variables can override the file.

use squall_host::Diagnostic;
use squall_yaml::{YamlKey, YamlNode, YamlValue};

/// Parses one document as PyYAML does. An empty document is an empty mapping.
pub(super) fn parse(file: &str, text: &str) -> Result<YamlNode, Diagnostic> {
    let node = squall_yaml::parse_1_1(file, text)?;
    Ok(match node.value {
        YamlValue::Null => empty(),
        _ => node,
    })
}

pub(super) fn empty() -> YamlNode {
    YamlNode { line: 0, value: YamlValue::Map(Vec::new()) }
}

/// Sets the value at a key path, creating intermediate mappings as needed.
pub(super) fn put(root: &mut YamlNode, path: &[&str], node: YamlNode) {
    let Some((key, rest)) = path.split_first() else {
        *root = node;
        return;
    };
    if !matches!(root.value, YamlValue::Map(_)) {
        root.value = YamlValue::Map(Vec::new());
    }
    let YamlValue::Map(entries) = &mut root.value else {
        return;
    };
    let at = match entries.iter().position(|(known, _)| known.text == *key) {
        Some(at) => at,
        None => {
            let key = YamlKey { line: 0, text: (*key).to_owned() };
            entries.push((key, empty()));
            entries.len() - 1
        }
    };
    if rest.is_empty() {
        entries[at].0.line = node.line;
    }
    put(&mut entries[at].1, rest, node);
}

/// Removes the value at a key path and returns the line number of its key.
pub(super) fn take(root: &mut YamlNode, path: &str) -> Option<u32> {
    let (head, rest) = match path.split_once('.') {
        Some((head, rest)) => (head, Some(rest)),
        None => (path, None),
    };
    let YamlValue::Map(entries) = &mut root.value else {
        return None;
    };
    let at = entries.iter().position(|(key, _)| key.text == head)?;
    match rest {
        Some(rest) => take(&mut entries[at].1, rest),
        None => Some(entries.remove(at).0.line),
    }
}

pub(super) fn find<'n>(root: &'n YamlNode, path: &str) -> Option<&'n YamlNode> {
    path.split('.').try_fold(root, |node, key| node.get(key))
}
