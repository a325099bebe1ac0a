//! Merges multiple Compose files, and resolves `include` and `extends`.
//!
//! The rules follow the specification ("Merge", "Include", "Extends"). Line numbers continue from
//! one file to the next, so that every value can be mapped back to its source location
//! ([`LineOrigins`]).

use std::collections::BTreeMap;
use std::sync::Arc;

use squall_container::limits::ExpansionBudget;
use squall_container::{BaseDirectory, FileSource, expand_home, values};
use squall_host::diagnostic::KeyPath;
use squall_host::{Diagnostic, Diagnostics, Origin};
use squall_yaml::{FileProblems, YamlKey, YamlNode, YamlValue};

use super::exported::ExportedVariables;
use super::tags::{Layer, remove};
use super::variables::UnsetVariable;

/// Maximum depth of `include` and `extends`. Also stops cycles.
const DEPTH_MAX: u32 = 16;

/// Keys whose lists are replaced instead of merged.
const REPLACED_LISTS: &[&str] = &["command", "entrypoint", "test"];

/// Keys whose strings are shorthand for a list.
const STRING_OR_LIST: &[&str] = &["dns", "dns_search", "env_file", "label_file", "tmpfs"];

/// Keys whose lists are shorthand for a mapping.
const BY_NAME: &[&str] = &[
    "additional_contexts",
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
    pub(super) variables: BTreeMap<String, String>,
    pub(super) source: &'a FileSource,
    pub(super) problems: &'a mut FileProblems,
    pub(super) exported: &'a mut ExportedVariables,
    pub(super) unset: Vec<UnsetVariable>,
    /// The paths of the values whose required variable has no value.
    pub(super) missing_required: Vec<KeyPath>,
    pub(super) sources: LineOrigins,
    pub(super) depth: u32,
    pub(super) budget: ExpansionBudget,
}

impl ComposeLayers<'_> {
    /// Reads a file and resolves its `include` and `extends` keys, whose paths are relative to
    /// `directory`.
    pub(super) fn read(
        &mut self,
        path: &str,
        directory: &BaseDirectory,
    ) -> Result<Layer, Diagnostics> {
        if self.depth == DEPTH_MAX {
            return Err(Diagnostic::at(Origin::new(path, 0), "circular `include`").into());
        }
        let layer = Layer::parse(path, &self.read_text(path)?)?;
        self.depth += 1;
        let layer = self.resolve(path, directory, layer);
        self.depth -= 1;
        layer
    }

    /// Interpolates an already parsed file and resolves its `include` and `extends` keys.
    pub(super) fn resolve(
        &mut self,
        path: &str,
        directory: &BaseDirectory,
        mut layer: Layer,
    ) -> Result<Layer, Diagnostics> {
        self.interpolate(path, &mut layer.root)?;
        let include = take(&mut layer.root, "include");
        let unextended = layer.clone();
        if let Some(YamlValue::Map(services)) = get_mut(&mut layer.root, "services") {
            for (name, service) in services.iter_mut().filter(|it| it.1.get("extends").is_some()) {
                if let Some(extended) = self.extended(directory, &unextended, &name.text, 0)? {
                    *service = extended;
                }
            }
        }
        let mut included: Option<YamlNode> = None;
        for entry in items(include.as_ref()) {
            let root = self.include(directory, entry)?;
            included = Some(merge(included, Layer::untagged(root)));
        }
        let replaced = layer.replaced.clone();
        Ok(Layer { root: merge(included, layer), replaced })
    }

    fn read_text(&self, path: &str) -> Result<String, Diagnostic> {
        let text = self.source.read_text(path);
        let text = text.and_then(|text| self.budget.charge_file(&text).map(|()| text));
        text.map_err(|message| Diagnostic::at(Origin::new(path, 0), message))
    }

    fn interpolate(&mut self, path: &str, root: &mut YamlNode) -> Result<(), Diagnostic> {
        self.sources.add(path, root);
        self.replace(&KeyPath::default(), root.line, root);
        let charged = self.budget.charge_tree(root);
        charged.map_err(|message| Diagnostic::at(Origin::new(path, 0), message))
    }

    /// Reads the project of one `include` entry, with its own variables and project directory.
    fn include(
        &mut self,
        directory: &BaseDirectory,
        entry: &YamlNode,
    ) -> Result<YamlNode, Diagnostics> {
        let origin = self.sources.origin(entry.line);
        let error = |message: String| Diagnostic::at(origin.clone(), format!("include: {message}"));
        let files = texts(entry.get("path").or(Some(entry)));
        let env_files = texts(entry.get("env_file"));
        let base = texts(entry.get("project_directory"));
        let Some(first) = files.first() else {
            return Err(error("expected a file name, or a mapping with `path:`".to_owned()).into());
        };

        for path in env_files.iter().chain(&base) {
            let local = expand_home(path).unwrap_or(directory.resolve(path).into());
            self.source.check(&local).map_err(|reason| error(format!("{path}: {reason}")))?;
        }

        let base = base.first().copied().unwrap_or_else(|| parent(first));
        let project_directory = directory.inner(base);
        let mut env_files: Vec<_> = env_files.iter().map(|path| directory.resolve(path)).collect();
        let dotenv = project_directory.resolve(".env");
        if env_files.is_empty() && self.source.find(&dotenv).is_file() {
            env_files.push(dotenv);
        }

        let outer = self.variables.clone();
        for path in env_files {
            let values = values::env_file(&self.read_text(&path)?, &self.variables);
            let located = |(line, message)| Diagnostic::at(Origin::new(&*path, line), message);
            let values = values.map_err(located)?.into_iter();
            self.variables.extend(values.filter(|(name, _)| !outer.contains_key(name)));
        }

        let mut root = self.read(&directory.resolve(first), &project_directory)?.root;
        for file in &files[1..] {
            root = merge(Some(root), self.read(&directory.resolve(file), &project_directory)?);
        }
        self.variables = outer;

        if let YamlValue::Map(sections) = &mut root.value {
            sections.retain(|(key, _)| key.text != "name");
        }
        for key in ["services", "configs", "secrets"] {
            if let Some(YamlValue::Map(all)) = get_mut(&mut root, key) {
                all.iter_mut().for_each(|(_, node)| rebase(node, base));
            }
        }
        Ok(root)
    }

    /// Returns the service `name` of a file, merged into the service that it extends.
    fn extended(
        &mut self,
        directory: &BaseDirectory,
        layer: &Layer,
        name: &str,
        depth: u32,
    ) -> Result<Option<YamlNode>, Diagnostics> {
        let Some(mut service) = layer.root.get("services").and_then(|it| it.get(name)).cloned()
        else {
            return Ok(None);
        };
        let Some(extends) = take(&mut service, "extends") else {
            return Ok(Some(service));
        };
        let origin = self.sources.origin(extends.line);
        let error = |message: String| Diagnostic::at(origin.clone(), format!("extends: {message}"));
        let base_name = extends.get("service").unwrap_or(&extends).text().unwrap_or_default();
        if depth == DEPTH_MAX {
            return Err(error(format!("`{base_name}` extends itself")).into());
        }
        let base = match extends.get("file").and_then(YamlNode::text) {
            None => self.extended(directory, layer, base_name, depth + 1)?,
            Some(file) => {
                let path = directory.resolve(file);
                let mut other = Layer::parse(&path, &self.read_text(&path)?)?;
                self.interpolate(&path, &mut other.root)?;
                let directory = BaseDirectory::from_file(&path);
                let mut base = self.extended(&directory, &other, base_name, depth + 1)?;
                base.iter_mut().for_each(|base| rebase(base, parent(file)));
                base
            }
        };
        let base = base.ok_or_else(|| error(format!("unknown service `{base_name}`")))?;
        self.budget.charge_tree(&base).map_err(error)?;
        let prefix = ["services".to_owned(), name.to_owned()];
        let replaced = layer.replaced.iter().filter_map(|path| path.strip_prefix(&prefix));
        let replaced = replaced.map(<[String]>::to_vec).collect();
        Ok(Some(merge(Some(base), Layer { root: service, replaced })))
    }
}

/// Merges `above` into `below`, or returns `above` if there is no base.
pub(super) fn merge(below: Option<YamlNode>, above: Layer) -> YamlNode {
    match below {
        None => above.root,
        Some(mut below) => {
            above.replaced.iter().for_each(|path| remove(&mut below, path));
            merge_value(&mut below, above.root, "");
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
            YamlValue::Text(_) if STRING_OR_LIST.contains(&key) => {
                node.value = YamlValue::List(vec![node.clone()]);
            }
            YamlValue::Text(context) if key == "build" => {
                let value = YamlValue::Text(std::mem::take(context));
                node.value = YamlValue::Map(vec![named("context", node.line, value)]);
            }
            _ => {}
        }
    }

    match (&mut below.value, above.value) {
        (_, YamlValue::Null) if !REPLACED_LISTS.contains(&key) => {}
        (YamlValue::Map(below), YamlValue::Map(above)) => {
            for (name, node) in above {
                let has_variables = matches!(key, "args" | "environment" | "labels");
                match below.iter_mut().find(|(existing, _)| existing.text == name.text) {
                    Some(existing) if has_variables && !is_collection(&node) => {
                        *existing = (name, node);
                    }
                    Some((key, existing)) => {
                        if !matches!(node.value, YamlValue::Map(_) | YamlValue::Null) {
                            key.line = name.line;
                        }
                        merge_value(existing, node, &name.text);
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

fn is_collection(node: &YamlNode) -> bool {
    matches!(node.value, YamlValue::Map(_) | YamlValue::List(_))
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
        "depends_on" => {
            let condition = YamlValue::Text("service_started".to_owned());
            YamlValue::Map(vec![named("condition", item.line, condition)])
        }
        "networks" => YamlValue::Map(Vec::new()),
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

/// Returns the directory part of a path, which is empty for a file name.
fn parent(file: &str) -> &str {
    file.rsplit_once('/').map_or("", |(directory, _)| directory)
}

/// Returns the items of a list, or a single value.
pub(super) fn items(node: Option<&YamlNode>) -> &[YamlNode] {
    match node {
        None | Some(YamlNode { value: YamlValue::Null, .. }) => &[],
        Some(YamlNode { value: YamlValue::List(items), .. }) => items,
        Some(node) => std::slice::from_ref(node),
    }
}

fn texts(node: Option<&YamlNode>) -> Vec<&str> {
    items(node).iter().filter_map(YamlNode::text).collect()
}

/// Prepends `directory` to the relative paths of a service, config or secret.
fn rebase(node: &mut YamlNode, directory: &str) {
    if directory.is_empty() {
        return;
    }
    let line = node.line;
    if let Some(YamlValue::Map(build)) = get_mut(node, "build")
        && build.iter().all(|(key, _)| key.text != "context")
    {
        build.push(named("context", line, YamlValue::Text(".".to_owned())));
    }
    let directory = if directory.starts_with(['.', '/']) {
        directory.to_owned()
    } else {
        format!("./{directory}")
    };
    if let Some(YamlValue::Map(build)) = get_mut(node, "build") {
        let contexts = build.iter_mut().filter(|(key, _)| key.text == "additional_contexts");
        contexts.for_each(|(_, contexts)| rebase_contexts(contexts, &directory));
    }
    for (key, inner) in [
        ("build", "context"),
        ("env_file", "path"),
        ("label_file", ""),
        ("volumes", "source"),
        ("file", ""),
    ] {
        let Some(value) = get_mut(node, key) else { continue };
        each_path(value, inner, &mut |path| {
            let is_name = key == "volumes" && !path.starts_with('.');
            if !is_name && !path.starts_with(['/', '~']) && !super::is_remote_context(path) {
                *path = format!("{directory}/{path}");
            }
        });
    }
}

/// Prepends `directory` to the relative paths in `additional_contexts`.
fn rebase_contexts(contexts: &mut YamlNode, directory: &str) {
    if let YamlValue::List(items) = &mut contexts.value {
        let entries = items.drain(..).filter_map(|item| entry("additional_contexts", item));
        contexts.value = YamlValue::Map(entries.collect());
    }
    let YamlValue::Map(entries) = &mut contexts.value else { return };
    for (_, context) in entries {
        if let YamlValue::Text(path) = &mut context.value
            && super::is_relative_context(path)
        {
            *path = format!("{directory}/{path}");
        }
    }
}

/// Calls `f` on a path, on each path in a list, or on the path under `key` in a mapping.
fn each_path(value: &mut YamlValue, key: &str, f: &mut dyn FnMut(&mut String)) {
    match value {
        YamlValue::Text(path) => f(path),
        YamlValue::List(items) => {
            items.iter_mut().for_each(|item| each_path(&mut item.value, key, f))
        }
        YamlValue::Map(entries) => {
            let found = entries.iter_mut().filter(|(existing, _)| existing.text == key);
            found.for_each(|(_, node)| each_path(&mut node.value, key, f));
        }
        YamlValue::Null | YamlValue::Bool(_) | YamlValue::Number(_) => {}
    }
}

fn take(node: &mut YamlNode, key: &str) -> Option<YamlNode> {
    let YamlValue::Map(entries) = &mut node.value else {
        return None;
    };
    let at = entries.iter().position(|(existing, _)| existing.text == key)?;
    Some(entries.remove(at).1)
}

fn get_mut<'n>(node: &'n mut YamlNode, key: &str) -> Option<&'n mut YamlValue> {
    let YamlValue::Map(entries) = &mut node.value else {
        return None;
    };
    let found = entries.iter_mut().find(|(existing, _)| existing.text == key);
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
