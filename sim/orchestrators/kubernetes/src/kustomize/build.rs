//! Builds a kustomization with the installed `kustomize` or `kubectl`.
//!
//! Plugins and Helm are disabled by default. kustomize still downloads URLs and reads any directory
//! that a kustomization names, so every reference is checked first.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use squall_container::BaseDirectory;
use squall_host::Origin;
use squall_subprocess::installation;
use squall_yaml::{YamlNode, YamlValue};

use crate::documents::ManifestReader;
use crate::subprocess;

/// Keys whose values are paths, in a kustomization or in the configuration of a built-in plugin.
/// kustomize ignores the case of keys.
const PATH_KEYS: &str = "bases components configurations crds env envs files path paths \
    patchesstrategicmerge resources targetfilepath";

/// Keys whose values are configurations of plugins, inline or as paths.
const PLUGIN_KEYS: [&str; 3] = ["generators", "transformers", "validators"];

/// Keys whose values have user-defined keys, or in which `path` selects a field of an object.
const OPAQUE_KEYS: &str = "additionalselectors annotations commonannotations commonlabels \
    fieldspecs fields labels metadata pairs";

const PIPE: &str = "build it yourself, and pipe the output to `squall run -`";

/// Returns the installed program and its subcommand.
pub(super) fn find_program() -> Option<(PathBuf, &'static str)> {
    let programs = [("kustomize", "build"), ("kubectl", "kustomize")];
    programs.into_iter().find_map(|(name, command)| Some((installation::find(name)?, command)))
}

/// Reads the objects of the kustomization in `file`.
pub(super) fn read(file: &str, (program, command): (PathBuf, &str), reader: &mut ManifestReader) {
    let errors_before = reader.notes.problems.borrow().len();
    let mut checker = ReferenceChecker { reader, pending: vec![file.to_owned()] };
    let mut visited = BTreeSet::new();
    while let Some(file) = checker.pending.pop() {
        if visited.insert(file.clone()) {
            checker.file(&file, &real_directory(&file));
        }
    }
    if reader.notes.problems.borrow().len() > errors_before {
        return;
    }
    let args = [command.to_owned(), real_directory(file).resolve(".")];
    let directory = tempfile::tempdir().map_err(|error| error.to_string());
    match directory.and_then(|directory| subprocess::output(&program, &args, directory.path())) {
        Ok(text) => reader.rendered(&format!("{file} (kustomize build)"), &text),
        Err(cause) => {
            let message = format!("`kustomize build` failed: {cause}");
            reader.notes.report_error(&Origin::new(file, 0), message, "");
        }
    }
}

/// Returns the directory of a kustomization without symlinks, against which kustomize resolves `..`.
fn real_directory(file: &str) -> BaseDirectory {
    let directory = super::canonical(&BaseDirectory::from_file(file).resolve("."));
    BaseDirectory::from_file(&format!("{}/", directory.display()))
}

struct ReferenceChecker<'a> {
    reader: &'a ManifestReader,
    /// The kustomizations that remain to be checked.
    pending: Vec<String>,
}

impl ReferenceChecker<'_> {
    /// Checks a kustomization, or a file that configures plugins.
    fn file(&mut self, file: &str, base: &BaseDirectory) {
        if let Some(text) = self.reader.read_text(file) {
            self.text(file, &text, base);
        }
    }

    fn text(&mut self, file: &str, text: &str, base: &BaseDirectory) {
        match squall_yaml::parse_all(file, text) {
            Ok(documents) => {
                for document in documents {
                    if self.reader.charge(file, |budget| budget.charge_tree(&document)) {
                        self.node(file, "", &document, base);
                    }
                }
            }
            Err(error) => self.reader.notes.problems.borrow_mut().push(error),
        }
    }

    /// Checks a value that is stored under `key`, which is in lower case.
    fn node(&mut self, file: &str, key: &str, node: &YamlNode, base: &BaseDirectory) {
        let origin = Origin::new(file, node.line);
        let is_in = |keys: &str| keys.split(' ').any(|known| known == key);
        if key.starts_with("helmchart") || !key.is_ascii() {
            let message = format!("{key}: not supported in a kustomization");
            return self.reader.notes.report_error(&origin, message, PIPE);
        }
        match (&node.value, node.text()) {
            _ if is_in(OPAQUE_KEYS) => {}
            (YamlValue::Map(entries), _) => {
                for (key, value) in entries {
                    self.node(file, &key.text.to_ascii_lowercase(), value, base);
                }
            }
            (YamlValue::List(items), _) => {
                items.iter().for_each(|item| self.node(file, key, item, base));
            }
            (_, Some(text)) if is_in(PATH_KEYS) || PLUGIN_KEYS.contains(&key) => {
                if let Err(message) = self.reference(file, key, text, base) {
                    self.reader.notes.report_error(&origin, format!("{key}: {message}"), "");
                }
            }
            _ => {}
        }
    }

    fn reference(
        &mut self,
        file: &str,
        key: &str,
        text: &str,
        base: &BaseDirectory,
    ) -> Result<(), String> {
        let is_plugin = PLUGIN_KEYS.contains(&key);
        let is_inline = (is_plugin || ["patchesstrategicmerge", "paths"].contains(&key))
            && squall_yaml::parse_all(file, text)
                .is_ok_and(|documents| documents.iter().any(|root| root.get("kind").is_some()));
        if is_inline && is_plugin {
            self.plugin(file, text, base)?;
        }
        // kustomize can also interpret such a text as a path.
        if is_inline && !is_url(text) && !Path::new(&lexical(&base.resolve(text))).exists() {
            return Ok(());
        }
        let written =
            text.split_once('=').filter(|_| key == "files").map_or(text, |(_, path)| path);
        if is_url(written) || written.starts_with("github.com/") {
            return Err(format!("`{written}` is not a local path; {PIPE}"));
        }
        let (source, path) = (&self.reader.source, lexical(&base.resolve(written)));
        source.check(Path::new(&path)).map_err(|error| format!("{written}: {error}"))?;
        if source.find(&path) != Path::new(&path) {
            return Err(format!("{written}: overriding this file is not supported with kustomize"));
        }
        match Path::new(&path).metadata() {
            Err(_) => return Err(format!("{written}: no such file")),
            Ok(metadata) if metadata.is_dir() && is_plugin => {
                return Err(format!("{written}: a directory of plugins is not supported; {PIPE}"));
            }
            Ok(metadata) if metadata.is_dir() => {
                let real = super::canonical(&path).display().to_string();
                self.pending.extend(super::find_file(&real));
            }
            Ok(metadata) if !metadata.is_file() => {
                return Err(format!("{written}: not a regular file"));
            }
            Ok(_) if is_plugin => self.plugin(&path, &source.read_text(&path)?, base)?,
            // This adds the file to the run's fingerprint and to secret masking, if it is text.
            Ok(_) => drop(source.read_text(&path)),
        }
        Ok(())
    }

    /// Checks the configuration of plugins, which cannot contain further plugins.
    fn plugin(&mut self, file: &str, text: &str, base: &BaseDirectory) -> Result<(), String> {
        let documents = squall_yaml::parse_all(file, text).map_err(|error| error.message)?;
        for document in &documents {
            let field = |key| document.get(key).and_then(YamlNode::text).unwrap_or_default();
            if document.value != YamlValue::Null
                && (field("apiVersion") != "builtin"
                    || field("kind").starts_with("Helm")
                    || has_key(document, &PLUGIN_KEYS))
            {
                return Err(format!("Squall does not run the plugin `{}`; {PIPE}", field("kind")));
            }
            if self.reader.charge(file, |budget| budget.charge_tree(document)) {
                self.node(file, "", document, base);
            }
        }
        Ok(())
    }
}

/// Returns true if `text` starts with a URL scheme.
fn is_url(text: &str) -> bool {
    text.split_once("://").is_some_and(|(scheme, _)| !scheme.contains([' ', '\n', '/']))
}

/// Removes `..` from an absolute path without following symlinks, as kustomize does.
fn lexical(path: &str) -> String {
    BaseDirectory::from_file("/").resolve(path.trim_start_matches('/'))
}

fn has_key(node: &YamlNode, keys: &[&str]) -> bool {
    match &node.value {
        YamlValue::Map(entries) => entries.iter().any(|(key, value)| {
            keys.contains(&key.text.to_ascii_lowercase().as_str()) || has_key(value, keys)
        }),
        YamlValue::List(items) => items.iter().any(|item| has_key(item, keys)),
        _ => false,
    }
}
