//! Finds the secrets in a project's files.
//!
//! The files are scanned as text and as untyped YAML, so that the errors about an invalid project
//! can be masked too.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use squall_compose::{ComposeOptions, ComposeService};
use squall_container::images::file_name;
use squall_container::values::{env_entries, env_file};
use squall_container::{BaseDirectory, FileSource, interpolate};
use squall_kubernetes::plan::EnvValue;
use squall_yaml::{YamlNode, YamlValue};

use super::Secrets;
use super::names::{is_public_name, is_secret_name, is_word_of};
use crate::file::Scenario;
use crate::file::write::write;
use crate::plan::{ManifestSource, PlannedSystem};

/// The placeholder of a secret that has no name.
pub(super) const UNNAMED: &str = "***";

/// The length from which a URL's user name is considered a token, and a word in a PEM block is
/// considered key material.
const TOKEN_BYTES_MIN: usize = 16;

impl Secrets {
    /// Collects the secrets of a scenario, of the files that planning has read, and of the planned
    /// system, if planning succeeded.
    pub(crate) fn collect(
        scenario: &Scenario,
        manifest: ManifestSource<'_>,
        system: Option<&PlannedSystem>,
    ) -> Self {
        let mut collector = SecretCollector::default();
        for (name, value) in scenario.clients.iter().flat_map(|client| client.environment.iter()) {
            collector.add_named(name, value);
        }
        let source = match manifest {
            ManifestSource::In(_, source) => source,
            ManifestSource::Read(project) => {
                project.services.iter().for_each(|service| collector.scan_service(service));
                &project.source
            }
        };
        collector.scan_files(source, &scenario.system.environment);
        system.into_iter().for_each(|system| collector.scan_system(system));
        if let Ok(root) = squall_yaml::parse(&scenario.file, &write(scenario, "")) {
            collector.scan_node("", &root);
        }
        let properties = scenario.properties.iter().map(|property| &property.name);
        let allowed = scenario.allow_failure.iter().flat_map(|allowed| &allowed.checks.0);
        let checks = properties.chain(allowed).chain(&scenario.expected_failures);
        Self::new(collector, checks.map(|name| name.value.clone()).collect())
    }

    /// Collects the secrets of a file or a directory of manifests that has no plan, and of the
    /// files that it references.
    pub fn of_file(path: &Path, source: &FileSource) -> Self {
        let path = path.display().to_string();
        let options = ComposeOptions { source: source.clone(), ..ComposeOptions::default() };
        // Only the files that these read are of interest.
        drop(squall_compose::read(&path, &options));
        drop(squall_kubernetes::read(&[path], &options.source));
        let mut collector = SecretCollector::default();
        collector.scan_files(&options.source, &BTreeMap::new());
        Self::new(collector, BTreeSet::new())
    }
}

#[derive(Default)]
pub(super) struct SecretCollector {
    /// The placeholder of each secret.
    pub(super) values: BTreeMap<String, String>,
    pub(super) public_names: BTreeSet<String>,
    /// The variables for interpolation.
    variables: BTreeMap<String, String>,
}

impl SecretCollector {
    /// Records a variable's value if its name is secret, and any secrets within the value.
    pub(super) fn scan_variable(&mut self, name: &str, value: &str) {
        if is_secret_name(name) {
            self.add_named(name, value);
            if is_word_of(name, value) {
                self.add_public(value);
            }
            // A list such as `API_KEYS=a,b`.
            if name.ends_with(['s', 'S']) && !name.to_ascii_lowercase().ends_with("ss") {
                value.split(',').for_each(|item| self.add_named(name, item));
            }
            // The credentials of an `Authorization` header.
            if let Some(("Basic" | "Bearer" | "Token", credentials)) = value.split_once(' ') {
                self.add_named(name, credentials);
            }
        } else if is_public_name(name) {
            self.add_public(value);
        }
        self.scan_text(value);
        self.scan_arguments(value.split(|c: char| c.is_whitespace() || "&?;".contains(c)));
    }

    fn scan_system(&mut self, system: &PlannedSystem) {
        match system {
            PlannedSystem::Compose(plan) => {
                plan.services.iter().for_each(|service| self.scan_service(service.as_written()));
            }
            PlannedSystem::Kubernetes(plan, _) => {
                let templates = plan.workloads.iter().map(|workload| &workload.template);
                let containers = templates.flat_map(|pod| pod.init.iter().chain(&pod.containers));
                for (name, value) in containers.flat_map(|container| &container.env) {
                    // The value may come from a Secret, so it must not count as a public name.
                    if let EnvValue::Text(text) | EnvValue::Literal(text) = value
                        && is_secret_name(name)
                    {
                        self.add_named(name, text);
                    }
                }
            }
        }
    }

    fn scan_service(&mut self, service: &ComposeService) {
        self.add_public(&service.name);
        service.image.iter().for_each(|image| self.add_public(&image.value));
        service.environment.iter().for_each(|(name, value)| self.scan_variable(name, value));
    }

    /// Scans every file that `source` has read. `overrides` take precedence over `.env`.
    fn scan_files(&mut self, source: &FileSource, overrides: &BTreeMap<String, String>) {
        let mut files = source.files_read();
        files.extend(source.generated());
        for (path, text) in files.iter().filter(|(path, _)| file_name(path) == ".env") {
            let variables = self.scan_assignments(path, text);
            self.variables.extend(variables);
        }
        self.variables.extend(overrides.clone());
        for (path, text) in &files {
            self.scan_file(path, text);
            for document in yaml_documents(path, text) {
                self.scan_secret_objects(&document, source, &BaseDirectory::from_file(path));
                self.scan_node("", &document);
            }
        }
        // Compose names containers after the project's directory.
        if let Some(path) = files.keys().next() {
            self.add_public(&BaseDirectory::from_file(path).name());
        }
    }

    fn scan_file(&mut self, path: &str, text: &str) {
        let name = file_name(path);
        self.scan_assignments(path, text);
        self.scan_text(text);
        if is_secret_name(name.trim_end_matches(".txt")) && !text.trim().contains('\n') {
            self.add_named(name, text);
        }
    }

    /// Scans the `NAME=VALUE` lines of an environment file, a script or a Dockerfile, and returns
    /// the variables.
    fn scan_assignments(&mut self, path: &str, text: &str) -> BTreeMap<String, String> {
        let is_env_file = file_name(path).contains("env");
        let mut found = BTreeMap::new();
        // In other files, a quoted value that spans lines can contain further assignments.
        let lines = env_entries(text).flat_map(|(_, entry)| {
            [entry].into_iter().chain(entry.lines().skip(1).filter(|_| !is_env_file))
        });
        for line in lines {
            let line = ["export ", "ENV ", "ARG "]
                .iter()
                .fold(line, |line, keyword| line.strip_prefix(keyword).unwrap_or(line));
            let is_separator = |c| c == '=' || (c == ':' && is_env_file);
            let Some((name, _)) = line.split_once(is_separator) else { continue };
            // In other files, an indented or spaced assignment is source code.
            if !is_env_file && (name.contains(char::is_whitespace) || !is_secret_name(name)) {
                continue;
            }
            let mut visible = BTreeMap::new();
            if line.contains('$') {
                visible.extend(found.clone().into_iter().chain(self.variables.clone()));
            }
            for (name, value) in env_file(line, &visible).unwrap_or_default() {
                self.scan_variable(&name, &value);
                found.insert(name, value);
            }
        }
        found
    }

    /// Scans a YAML value that is stored under `key`.
    fn scan_node(&mut self, key: &str, node: &YamlNode) {
        match &node.value {
            YamlValue::Map(entries) => {
                // An entry of a Kubernetes `env` list.
                if let (Some(name), Some(value)) = (text_at(node, "name"), text_at(node, "value")) {
                    self.scan_variable(name, value);
                }
                for (name, value) in entries {
                    if key == "services" {
                        self.add_public(&name.text);
                    }
                    let is_secret_data = text_at(node, "kind") == Some("Secret")
                        && matches!(name.text.as_str(), "data" | "stringData");
                    if is_secret_data {
                        self.add_secret_data(value, name.text == "data");
                    } else {
                        self.scan_node(&name.text, value);
                    }
                }
            }
            YamlValue::List(items) => {
                let words = items.iter().filter_map(YamlNode::text);
                let words = Vec::from_iter(words.map(|word| self.interpolated(word)));
                self.scan_arguments(words.iter().map(String::as_str));
                if key == "environment" {
                    let variables = words.iter().filter_map(|word| word.split_once('='));
                    variables.for_each(|(name, value)| self.scan_variable(name, value));
                }
                items.iter().for_each(|item| self.scan_node("", item));
            }
            YamlValue::Text(text) | YamlValue::Number(text) => {
                self.scan_variable(key, &self.interpolated(text));
            }
            YamlValue::Null | YamlValue::Bool(_) => {}
        }
    }

    /// Records the entries of a Kubernetes Secret.
    fn add_secret_data(&mut self, data: &YamlNode, is_encoded: bool) {
        for (name, value) in entries(Some(data)) {
            let text = value.text().unwrap_or_default();
            let decoded =
                STANDARD.decode(text.replace(['\n', ' '], "")).ok().filter(|_| is_encoded);
            let decoded = decoded.and_then(|bytes| String::from_utf8(bytes).ok());
            self.add_named(name, decoded.as_deref().unwrap_or(text));
        }
    }

    /// Scans a Compose file's `secrets`, `env_file` and bind-mounted keys, and a kustomization's
    /// `secretGenerator`. Planning does not necessarily read their files.
    fn scan_secret_objects(&mut self, root: &YamlNode, source: &FileSource, base: &BaseDirectory) {
        let read = |path: &str| source.read_text(&base.resolve(path)).ok();
        for (name, secret) in entries(root.get("secrets")) {
            let field = |key| text_at(secret, key).map(|text| self.interpolated(text));
            let value = (field("file").and_then(|path| read(&path)).or_else(|| field("content")))
                .or_else(|| self.variables.get(&field("environment")?).cloned());
            self.add_named(name, &value.unwrap_or_default());
        }
        for generator in items(root.get("secretGenerator")) {
            let literals = items(generator.get("literals")).iter().filter_map(YamlNode::text);
            for (name, value) in literals.filter_map(|literal| literal.split_once('=')) {
                self.add_named(name, value.trim_matches(['"', '\'']));
            }
            for file in items(generator.get("files")).iter().filter_map(YamlNode::text) {
                let (name, path) = file.split_once('=').unwrap_or((file_name(file), file));
                self.add_named(name, &read(path).unwrap_or_default());
            }
        }
        for files in entries(root.get("services")).filter_map(|(_, one)| one.get("env_file")) {
            for file in items(Some(files)).iter().chain([files]) {
                if let Some(path) = file.text().or_else(|| text_at(file, "path")) {
                    self.scan_file(path, &read(&self.interpolated(path)).unwrap_or_default());
                }
            }
        }
        let services = entries(root.get("services"));
        for mount in services.flat_map(|(_, service)| items(service.get("volumes"))) {
            let mount = mount.text().or_else(|| text_at(mount, "source")).unwrap_or_default();
            let mount = self.interpolated(mount);
            let Some(path) = mount.split(':').next().filter(|path| path.starts_with('.')) else {
                continue;
            };
            let children = source.list(&base.resolve(path)).into_iter();
            let paths = children.map(|name| format!("{path}/{name}")).chain([path.to_owned()]);
            for path in paths.filter(|path| may_contain_secrets(file_name(path))) {
                self.scan_file(&path, &read(&path).unwrap_or_default());
            }
        }
    }

    /// Records the values in `--password=VALUE`, `--password VALUE` and `PASSWORD=VALUE`.
    fn scan_arguments<'a>(&mut self, words: impl Iterator<Item = &'a str>) {
        let mut option = None;
        for word in words.filter(|word| !word.is_empty()) {
            let preceding = option.take().filter(|_| !word.starts_with('-'));
            let pair = preceding.map(|name| (name, word)).or_else(|| word.split_once('='));
            match pair.filter(|(name, _)| !name.contains(' ') && is_secret_name(name)) {
                // Skip expressions in inline scripts.
                Some((_, value)) if value.contains(['(', '[']) || value.starts_with('$') => {}
                Some((_, value)) => self.add(value.trim_matches(['"', '\'']), UNNAMED),
                None if word.starts_with("--") && !word.starts_with("--no-") => {
                    option = Some(word).filter(|word| !word.contains('=') && is_secret_name(word));
                }
                None => {}
            }
        }
    }

    /// Records the passwords in URLs and ODBC connection strings, and PEM private keys.
    fn scan_text(&mut self, text: &str) {
        for (name, rest) in text.split(';').skip(1).filter_map(|pair| pair.split_once('=')) {
            if name.trim().eq_ignore_ascii_case("pwd") && !rest.starts_with('$') {
                self.add(rest.split(['\n', '"', '\'', ',', '}']).next().unwrap_or(rest), UNNAMED);
            }
        }
        for url in text.split("://").skip(1) {
            let Some((userinfo, host)) = split_authority(url) else {
                continue;
            };
            match userinfo.split_once(':') {
                Some((_, password)) if password.starts_with(['$', '{']) => {}
                Some((user, password)) => {
                    self.add_public(host);
                    self.public_names.insert(user.to_owned());
                    self.add(password, UNNAMED);
                    self.add(&percent_decode(password), UNNAMED);
                }
                None if userinfo.len() >= TOKEN_BYTES_MIN => self.add(userinfo, UNNAMED),
                None => {}
            }
        }
        let blocks =
            text.split("-----BEGIN ").skip(1).filter_map(|block| block.split_once("-----"));
        for (_, rest) in blocks.filter(|(label, _)| label.contains("PRIVATE KEY")) {
            let body = rest.split("-----END").next().unwrap_or_default().replace("\\n", "\n");
            let lines = body.split_whitespace().filter(|line| line.len() >= TOKEN_BYTES_MIN);
            lines.for_each(|line| self.add(line, UNNAMED));
        }
    }

    fn add_named(&mut self, name: &str, value: &str) {
        self.add(value, &format!("${{{name}}}"));
        // The value may be a connection string or a configuration file.
        self.scan_text(value);
        self.scan_arguments(value.split(|c: char| c.is_whitespace() || c == ';'));
    }

    /// Records a secret. The first name takes precedence.
    fn add(&mut self, value: &str, placeholder: &str) {
        let value = value.trim();
        // A reference to an unknown variable is not a value.
        let is_reference = (value.contains("${") && value.ends_with('}'))
            || (value.starts_with("$(") && value.ends_with(')'));
        if !value.is_empty()
            && !is_reference
            && self.values.get(value).is_none_or(|known| known == UNNAMED)
        {
            self.values.insert(value.to_owned(), placeholder.to_owned());
        }
    }

    /// Records a name and its components.
    fn add_public(&mut self, name: &str) {
        let components = name.split(['-', '_', '.', '/', ':']);
        self.public_names.extend(components.chain([name]).map(str::to_owned));
    }

    /// Returns `text` after interpolation, or unchanged if it is not a valid template.
    fn interpolated(&self, text: &str) -> String {
        let replaced = interpolate(text, &self.variables).ok();
        let replaced = replaced.filter(|replaced| replaced.unset.is_empty());
        replaced.map_or_else(|| text.to_owned(), |replaced| replaced.text)
    }
}

/// Returns the user information and the host of a URL without its scheme. The password may contain
/// an unencoded `/`, unless the text before it could be a port.
fn split_authority(url: &str) -> Option<(&str, &str)> {
    let url = url.split(|c: char| c.is_whitespace() || c == '"').next()?;
    let authority = url.split('/').next()?;
    authority.rsplit_once('@').or_else(|| {
        let (user, password) = authority.split_once(':')?;
        let is_port = !password.is_empty() && password.bytes().all(|byte| byte.is_ascii_digit());
        let (userinfo, rest) = url.split_once('@')?;
        let host = rest.split('/').next()?;
        (!is_port && !user.contains(['[', '$', '{'])).then_some((userinfo, host))
    })
}

fn yaml_documents(path: &str, text: &str) -> Vec<YamlNode> {
    let is_yaml = [".yaml", ".yml", "Kustomization"].iter().any(|end| path.ends_with(end));
    if !is_yaml && !text.contains("apiVersion") {
        return Vec::new();
    }
    let single = squall_compose::parse_yaml(path, text).map(|root| vec![root]);
    single.or_else(|_| squall_yaml::parse_all(path, text)).unwrap_or_default()
}

pub(super) fn may_contain_secrets(file_name: &str) -> bool {
    [".pem", ".key", ".env"].iter().any(|end| file_name.ends_with(end))
        || file_name.starts_with("id_")
        || is_secret_name(file_name.trim_end_matches(".txt"))
}

fn text_at<'a>(node: &'a YamlNode, key: &str) -> Option<&'a str> {
    node.get(key)?.text()
}

fn entries(node: Option<&YamlNode>) -> impl Iterator<Item = (&str, &YamlNode)> {
    let entries = match node.map(|node| &node.value) {
        Some(YamlValue::Map(entries)) => entries.as_slice(),
        _ => &[],
    };
    entries.iter().map(|(key, value)| (key.text.as_str(), value))
}

fn items(node: Option<&YamlNode>) -> &[YamlNode] {
    match node.map(|node| &node.value) {
        Some(YamlValue::List(items)) => items,
        _ => &[],
    }
}

fn percent_decode(text: &str) -> String {
    let mut parts = text.split('%');
    let mut bytes = parts.next().unwrap_or_default().as_bytes().to_vec();
    for part in parts {
        match part.get(..2).and_then(|digits| u8::from_str_radix(digits, 16).ok()) {
            Some(byte) => bytes.extend([byte].into_iter().chain(part[2..].bytes())),
            None => bytes.extend([b'%'].into_iter().chain(part.bytes())),
        }
    }
    String::from_utf8_lossy(&bytes).into_owned()
}
