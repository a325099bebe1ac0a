//! Merges multiple Compose files, and resolves `include` and `extends`.
//!
//! The rules follow the specification ("Merge", "Include", "Extends"). Line numbers continue from
//! one file to the next, so that every value can be mapped back to its source location
//! ([`LineOrigins`]).

use std::collections::BTreeMap;
use std::sync::Arc;

use squall_container::limits::ExpansionBudget;
use squall_container::{BaseDirectory, FileSource, expand_home};
use squall_host::{Diagnostic, Diagnostics, Origin};
use squall_yaml::{FileProblems, YamlKey, YamlNode, YamlValue};

/// Maximum depth of `include` and `extends`. Also stops cycles.
const DEPTH_MAX: u32 = 16;

/// Keys whose lists are replaced instead of merged.
const REPLACED_LISTS: &[&str] = &["command", "entrypoint", "test"];

/// Keys whose lists are shorthand for a mapping.
const BY_NAME: &[&str] = &[
    "annotations",
    "args",
    "depends_on",
    "environment",
    "extra_hosts",
    "labels",
    "networks",
    "sysctls",
];

#[derive(Debug, Default)]
pub(super) struct LineOrigins {
    /// Each merged file, with the number of lines in all preceding files. Lines are numbered
    /// consecutively across files.
    files: Vec<(u32, Arc<str>)>,
    lines: u32,
}

impl LineOrigins {
    fn add(&mut self, file: &str, node: &mut YamlNode) {
        let before = self.lines;
        self.files.push((before, file.into()));
        self.lines = shift_lines(node, before);
    }

    /// Maps a line number, counted across all merged files, to its file and line. Line 0 refers to
    /// the first file as a whole.
    pub(super) fn origin(&self, line: u32) -> Origin {
        let found = self.files.iter().rfind(|(before, _)| *before < line);
        match found.or(self.files.first()) {
            Some((before, file)) => Origin::new(file.clone(), line.saturating_sub(*before)),
            None => Origin::new("", line),
        }
    }

    /// Converts an origin whose line is counted across all merged files to the actual file and
    /// line.
    pub(super) fn remap(&self, origin: &mut Origin) {
        let first = self.files.first().map(|(_, file)| file);
        if first == Some(&origin.file) {
            *origin = self.origin(origin.line);
        }
    }
}

/// Reads and merges the files of a project.
pub(super) struct ComposeLayers<'a> {
    pub(super) variables: &'a BTreeMap<String, String>,
    pub(super) source: &'a FileSource,
    pub(super) problems: &'a mut FileProblems,
    pub(super) warnings: Vec<Diagnostic>,
    /// The paths of the values whose required variable has no value.
    pub(super) missing_required: Vec<String>,
    pub(super) sources: LineOrigins,
    pub(super) depth: u32,
    pub(super) budget: ExpansionBudget,
}

impl ComposeLayers<'_> {
    /// Reads a file and resolves its `include` and `extends` keys.
    pub(super) fn read(&mut self, path: &str) -> Result<YamlNode, Diagnostics> {
        let cannot = |message| Diagnostic::at(Origin::new(path, 0), message);
        if self.depth == DEPTH_MAX {
            return Err(cannot("circular `include` or `extends`".to_owned()).into());
        }
        let text = self.source.read_text(path).map_err(cannot)?;
        self.budget.charge_file(&text).map_err(cannot)?;
        self.depth += 1;
        let node = self.resolve(path, squall_yaml::parse(path, &text)?);
        self.depth -= 1;
        node
    }

    /// Interpolates an already parsed file and resolves its `include` and `extends` keys.
    pub(super) fn resolve(
        &mut self,
        path: &str,
        mut node: YamlNode,
    ) -> Result<YamlNode, Diagnostics> {
        self.sources.add(path, &mut node);
        self.replace("", node.line, &mut node);
        let charged = self.budget.charge_tree(&node);
        charged.map_err(|message| Diagnostic::at(Origin::new(path, 0), message))?;
        let directory = BaseDirectory::from_file(path);
        let mut included = Vec::new();
        if let Some(mut include) = take(&mut node, "include") {
            let mut list = |file: &mut String| included.push(file.clone());
            each_path(&mut include, "path", &mut list);
            // Squall ignores these keys, but Compose reads their paths.
            let (mut errors, origin) = (Vec::new(), self.sources.origin(include.line));
            for key in ["env_file", "project_directory"] {
                each_path(&mut include, key, &mut |path| {
                    let local = expand_home(path).unwrap_or(directory.resolve(path).into());
                    let error = self.source.check(&local).err();
                    errors.extend(error.map(|error| format!("include: {path}: {error}")));
                });
            }
            if let Some(message) = errors.into_iter().next() {
                return Err(Diagnostic::at(origin, message).into());
            }
        }
        if let Some(YamlValue::Map(services)) = get_mut(&mut node, "services") {
            let all = services.clone();
            for (_, service) in services {
                *service = self.extended(&directory, &all, service.clone(), 0)?;
            }
        }
        let mut below: Option<YamlNode> = None;
        for file in included {
            let mut more = self.read(&directory.resolve(&file))?;
            for key in ["services", "configs", "secrets"] {
                if let Some(YamlValue::Map(all)) = get_mut(&mut more, key) {
                    all.iter_mut().for_each(|(_, node)| rebase(node, &file));
                }
            }
            below = Some(merge(below, more));
        }
        Ok(merge(below, node))
    }

    /// Merges a service into the service that it extends.
    fn extended(
        &mut self,
        directory: &BaseDirectory,
        services: &[(YamlKey, YamlNode)],
        mut service: YamlNode,
        depth: u32,
    ) -> Result<YamlNode, Diagnostics> {
        let Some(extends) = take(&mut service, "extends") else {
            return Ok(service);
        };
        let origin = self.sources.origin(extends.line);
        let name = extends.get("service").unwrap_or(&extends).text();
        let name = name.unwrap_or_default();
        if depth == DEPTH_MAX {
            let message = format!("extends: `{name}` extends itself");
            return Err(Diagnostic::at(origin, message).into());
        }
        let find = |services: &[(YamlKey, YamlNode)]| {
            let mut services = services.iter();
            let found = services.find(|(key, _)| key.text == name);
            found.map(|(_, service)| service.clone())
        };
        let base = match extends.get("file").and_then(YamlNode::text) {
            None => match find(services) {
                Some(base) => Some(self.extended(directory, services, base, depth + 1)?),
                None => None,
            },
            Some(file) => {
                let other = self.read(&directory.resolve(file))?;
                let mut base = match other.get("services").map(|services| &services.value) {
                    Some(YamlValue::Map(services)) => find(services),
                    _ => None,
                };
                base.iter_mut().for_each(|base| rebase(base, file));
                base
            }
        };
        match base {
            Some(base) => {
                let charged = self.budget.charge_tree(&base);
                charged.map_err(|message| Diagnostic::at(origin, format!("extends: {message}")))?;
                Ok(merge(Some(base), service))
            }
            None => {
                let message = format!("extends: unknown service `{name}`");
                Err(Diagnostic::at(origin, message).into())
            }
        }
    }
}

/// Merges `above` into `below`, or returns `above` if there is no base.
pub(super) fn merge(below: Option<YamlNode>, above: YamlNode) -> YamlNode {
    match below {
        None => above,
        Some(mut below) => {
            merge_value(&mut below, above, "");
            below
        }
    }
}

/// Merges the value `above` into `below`. Both are values of `key`.
fn merge_value(below: &mut YamlNode, mut above: YamlNode, key: &str) {
    for node in [&mut *below, &mut above] {
        match &mut node.value {
            YamlValue::List(items) if BY_NAME.contains(&key) => {
                let entries = items.drain(..).filter_map(|item| entry(key, item));
                node.value = YamlValue::Map(entries.collect());
            }
            YamlValue::Text(context) if key == "build" => {
                let value = YamlValue::Text(std::mem::take(context));
                node.value = YamlValue::Map(vec![named("context", node.line, value)]);
            }
            _ => {}
        }
    }
    match (&mut below.value, above.value) {
        (_, YamlValue::Null) => {}
        (YamlValue::Map(below), YamlValue::Map(above)) => {
            for (name, node) in above {
                match below.iter_mut().find(|(known, _)| known.text == name.text) {
                    Some((key, known)) => {
                        if !matches!(node.value, YamlValue::Map(_) | YamlValue::Null) {
                            key.line = name.line;
                        }
                        merge_value(known, node, &name.text);
                    }
                    None => below.push((name, node)),
                }
            }
        }
        (YamlValue::List(below), YamlValue::List(above)) if !REPLACED_LISTS.contains(&key) => {
            below.retain(|old| !above.iter().any(|new| is_same(key, old, new)));
            below.extend(above);
        }
        (_, value) => {
            below.value = value;
            below.line = above.line;
        }
    }
}

/// Returns true if the list entry `new` replaces `old`.
fn is_same(key: &str, old: &YamlNode, new: &YamlNode) -> bool {
    let target = |node: &YamlNode| match node.text() {
        Some(text) => text.split(':').nth(1).or(Some(text)).map(str::to_owned),
        None => node.get("target").and_then(YamlNode::text).map(str::to_owned),
    };
    match key {
        "volumes" => target(old) == target(new),
        _ => old.text().is_some() && old.text() == new.text(),
    }
}

/// Converts `NAME=VALUE` or a bare name to a mapping entry.
fn entry(key: &str, item: YamlNode) -> Option<(YamlKey, YamlNode)> {
    let text = item.text()?;
    let separators: &[char] = match key {
        "extra_hosts" => &['=', ':'],
        _ => &['='],
    };
    let bare = match key {
        "depends_on" | "networks" => YamlValue::Map(Vec::new()),
        _ => YamlValue::Null,
    };
    Some(match text.split_once(separators) {
        Some((name, value)) => named(name, item.line, YamlValue::Text(value.to_owned())),
        None => named(text, item.line, bare),
    })
}

fn named(name: &str, line: u32, value: YamlValue) -> (YamlKey, YamlNode) {
    let text = name.to_owned();
    (YamlKey { line, text }, YamlNode { line, value })
}

/// Rewrites the paths of a service, config or secret defined in `file` to be relative to the
/// including file.
fn rebase(node: &mut YamlNode, file: &str) {
    let Some((directory, _)) = file.rsplit_once('/') else {
        return;
    };
    let directory = if directory.starts_with(['.', '/']) {
        directory.to_owned()
    } else {
        format!("./{directory}")
    };
    for (key, inner) in
        [("build", "context"), ("env_file", "path"), ("volumes", "source"), ("file", "")]
    {
        let YamlValue::Map(entries) = &mut node.value else {
            return;
        };
        let Some((_, value)) = entries.iter_mut().find(|(known, _)| known.text == key) else {
            continue;
        };
        each_path(value, inner, &mut |path| {
            let is_name = key == "volumes" && !path.starts_with('.');
            if !is_name && !path.starts_with(['/', '~']) && !path.contains("://") {
                *path = format!("{directory}/{path}");
            }
        });
    }
}

/// Calls `f` on a path, on each path in a list, or on the path under `key` in a mapping.
fn each_path(node: &mut YamlNode, key: &str, f: &mut dyn FnMut(&mut String)) {
    match &mut node.value {
        YamlValue::Text(path) => f(path),
        YamlValue::List(items) => items.iter_mut().for_each(|item| each_path(item, key, f)),
        YamlValue::Map(entries) => {
            let found = entries.iter_mut().filter(|(known, _)| known.text == key);
            found.for_each(|(_, node)| each_path(node, key, f));
        }
        YamlValue::Null | YamlValue::Bool(_) | YamlValue::Number(_) => {}
    }
}

fn take(node: &mut YamlNode, key: &str) -> Option<YamlNode> {
    let YamlValue::Map(entries) = &mut node.value else {
        return None;
    };
    let at = entries.iter().position(|(known, _)| known.text == key)?;
    Some(entries.remove(at).1)
}

fn get_mut<'n>(node: &'n mut YamlNode, key: &str) -> Option<&'n mut YamlValue> {
    let YamlValue::Map(entries) = &mut node.value else {
        return None;
    };
    let found = entries.iter_mut().find(|(known, _)| known.text == key);
    found.map(|(_, node)| &mut node.value)
}

/// Adds `by` to every line number in a tree, and returns the highest line number.
fn shift_lines(node: &mut YamlNode, by: u32) -> u32 {
    node.line += by;
    let inner = match &mut node.value {
        YamlValue::List(items) => items.iter_mut().map(|item| shift_lines(item, by)).max(),
        YamlValue::Map(entries) => {
            let lines = entries.iter_mut().map(|(key, node)| {
                key.line += by;
                shift_lines(node, by).max(key.line)
            });
            lines.max()
        }
        _ => None,
    };
    inner.unwrap_or(0).max(node.line)
}
