//! Finds the secrets in a project's files.
//!
//! The files are scanned as text and as untyped YAML, so that the errors about an invalid project
//! can be masked too.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use percent_encoding::percent_decode_str;
use squall_compose::{ComposeOptions, ComposeService};
use squall_container::images::file_name;
use squall_container::values::{env_entries, env_file};
use squall_container::{BaseDirectory, FileSource, interpolate};
use squall_kubernetes::plan::EnvValue;
use squall_yaml::{YamlNode, YamlValue};

use super::Secrets;
use super::forms;
use super::mounted::FileKind;
use super::names::{is_identifier_name, is_plural, is_public_name, is_secret_name, is_word_of};
use super::settings::{dsn_password, opaque_parts};
use crate::file::write::write;
use crate::file::{COMMAND_PASSWORD, SETUP_PASSWORD, Scenario, SystemManifests, TEST_PASSWORD};
use crate::plan::{ManifestSource, PlannedSystem};

/// The placeholder of a secret that has no name.
pub(super) const UNNAMED: &str = "***";

/// The length from which a URL's user name is considered a token, and a word in a PEM block is
/// considered key material.
const TOKEN_BYTES_MIN: usize = 16;

/// After references have added this much to a file, only its literal text is scanned. It is Linux's default limit
/// for the environment of a process.
const EXPANDED_BYTES_MAX: usize = 2 << 20;

impl Secrets {
    /// Collects the secrets of a scenario, of the files that planning has read, and of the planned
    /// system, if planning succeeded.
    pub(crate) fn collect(
        scenario: &Scenario,
        manifest: ManifestSource<'_>,
        systems: &[PlannedSystem],
    ) -> Self {
        let mut collector = SecretCollector::default();
        for (name, value) in scenario.clients.iter().flat_map(|client| client.environment.iter()) {
            collector.add_named(name, value);
        }
        if let ManifestSource::Read(project) = manifest {
            project.services.iter().for_each(|service| collector.scan_service(service));
        }
        let source = manifest.source();
        collector.add_allowed_variables(source, systems);
        collector.scan_files(source, &scenario.system.environment);
        // The paths of an override are relative to the first Compose file.
        if let (Some(over), SystemManifests::Compose(files), ManifestSource::In(directory, _)) =
            (&scenario.system.over, &scenario.system.manifests, manifest)
            && let Some(file) = files.first()
        {
            let file = directory.join(&file.value).display().to_string();
            collector.scan_secret_objects(over, source, &BaseDirectory::from_file(&file));
        }
        systems.iter().for_each(|system| collector.scan_system(system));
        // A signature quotes output. Masking more of that output would change the signature.
        let mut scanned = Scenario {
            expected_failures: Vec::new(),
            allow_failure: None,
            finding: None,
            ..Scenario::clone(scenario)
        };
        if let Ok(root) = squall_yaml::parse(&scenario.file, &write(&scanned, "")) {
            collector.scan_node("", &root);
        }
        scanned.commands_mut().iter().for_each(|(_, words)| collector.scan_own_command(words));
        for name in &scenario.secrets {
            collector.add(scenario.supplied.get(name).unwrap_or_default(), UNNAMED);
        }
        let properties = scenario.properties.iter().map(|property| &property.name);
        let allowed = scenario.allow_failure.iter().flat_map(|allowed| &allowed.checks.0);
        let checks = properties.chain(allowed).chain(&scenario.expected_failures);
        Self::new(collector, checks.map(|name| name.value.clone()).collect())
    }

    /// Collects the secrets in the arguments of a command.
    pub fn of_command(words: &[String]) -> Self {
        let mut collector = SecretCollector::default();
        collector.scan_own_command(words);
        Self::new(collector, BTreeSet::new())
    }

    pub(super) fn of_variables(variables: &BTreeMap<String, String>) -> Self {
        let mut collector = SecretCollector::default();
        variables.iter().for_each(|(name, value)| collector.add_named(name, value));
        Self::new(collector, BTreeSet::new())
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
        collector.add_allowed_variables(source, &[]);
        collector.scan_files(&options.source, &BTreeMap::new());
        Self::new(collector, BTreeSet::new())
    }
}

#[derive(Default)]
pub(super) struct SecretCollector {
    /// The placeholder of each secret.
    pub(super) values: BTreeMap<String, String>,
    /// The same for the values that are masked only because of their length.
    pub(super) settings: BTreeMap<String, String>,
    pub(super) public_names: BTreeSet<String>,
    /// See [`Secrets::is_source`].
    pub(super) files: BTreeSet<PathBuf>,
    /// The variables for interpolation.
    variables: BTreeMap<String, String>,
    /// The kind of the file that is being scanned.
    pub(super) file_kind: FileKind,
    /// The canonical paths of the mounted files and directories that have been scanned.
    pub(super) scanned_paths: BTreeSet<(PathBuf, FileKind)>,
    pub(super) scanned_bytes: usize,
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
            if is_plural(name) {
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

    /// Scans a variable, or a setting of a configuration file, by its name and by its form.
    pub(super) fn scan_setting(&mut self, name: &str, value: &str) {
        self.scan_variable(name, value);
        if !is_identifier_name(name) {
            self.scan_tokens(value);
        }
    }

    pub(super) fn scan_tokens(&mut self, text: &str) {
        if self.file_kind != FileKind::InDirectory {
            forms::tokens(text).for_each(|token| self.add(token, UNNAMED));
        }
    }

    /// Scans an environment file, and returns its variables.
    pub(super) fn scan_env_file(&mut self, text: &str) -> BTreeMap<String, String> {
        let variables = self.scan_assignments(text, true);
        for (name, value) in &variables {
            self.scan_setting(name, value);
            self.add_setting(name, value);
        }
        self.scan_text(text);
        variables
    }

    /// Records the long parts of a value whose name does not show whether it is secret.
    pub(super) fn add_setting(&mut self, name: &str, value: &str) {
        // Reports need the names of databases, users and hosts.
        if is_public_name(name) && !value.contains(char::is_whitespace) && !value.contains('/') {
            return;
        }
        for part in opaque_parts(value).into_iter().filter(|part| !is_reference(part)) {
            let is_named = part == value.trim() && !name.is_empty();
            let placeholder = if is_named { format!("${{{name}}}") } else { UNNAMED.to_owned() };
            self.settings.entry(part.to_owned()).or_insert(placeholder);
        }
    }

    /// Runs `scan` and discards the public names that it finds. A public name limits the masking of
    /// an equal secret, so it must come from a manifest or a variable.
    pub(super) fn without_public_names(&mut self, scan: impl FnOnce(&mut Self)) {
        let public_names = std::mem::take(&mut self.public_names);
        scan(self);
        self.public_names = public_names;
    }

    /// Records the variables of `--allow-env`. A report must identify the images that ran, so a
    /// value stays readable if it is an image or its tag or registry, unless the name is secret.
    fn add_allowed_variables(&mut self, source: &FileSource, systems: &[PlannedSystem]) {
        let plans = systems.iter().filter_map(PlannedSystem::compose);
        let services = plans.flat_map(|plan| &plan.services);
        let images =
            Vec::from_iter(services.filter_map(|service| service.as_written().image.as_ref()));
        for (name, value) in source.variables() {
            let names_image = images.iter().any(|image| {
                let image = &image.value;
                image == value
                    || image.ends_with(&format!(":{value}"))
                    || image.starts_with(&format!("{value}/"))
            });
            if is_secret_name(name) || !names_image {
                self.add_named(name, value);
            }
        }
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
        service.environment.iter().for_each(|(name, value)| self.scan_setting(name, value));
    }

    /// Scans every file that `source` has read. `overrides` take precedence over `.env`.
    fn scan_files(&mut self, source: &FileSource, overrides: &BTreeMap<String, String>) {
        let mut files = source.files_read();
        files.extend(source.generated());
        for (_, text) in files.iter().filter(|(path, _)| file_name(path) == ".env") {
            let variables = self.scan_env_file(text);
            self.variables.extend(variables);
        }
        self.variables.extend(source.variables().clone());
        self.variables.extend(overrides.clone());
        for (path, text) in &files {
            let documents = yaml_documents(path, text);
            if documents.iter().any(|root| text_at(root, "kind") == Some("Secret")) {
                self.files.extend(source.find(path).canonicalize());
            }
            let scan = |collector: &mut Self| {
                collector.scan_file(path, text);
                for document in &documents {
                    collector.scan_secret_objects(
                        document,
                        source,
                        &BaseDirectory::from_file(path),
                    );
                    collector.scan_node("", document);
                }
            };
            // Planning also reads some mounted files.
            if documents.iter().any(|root| root.get("services").or(root.get("kind")).is_some()) {
                scan(self);
            } else {
                self.without_public_names(scan);
            }
        }
        // Compose names containers after the project's directory.
        if let Some(path) = files.keys().next() {
            self.add_public(&BaseDirectory::from_file(path).name());
        }
    }

    pub(super) fn scan_file(&mut self, path: &str, text: &str) {
        let name = file_name(path);
        self.scan_assignments(text, name.contains("env"));
        self.scan_text(text);
        if is_secret_name(name.trim_end_matches(".txt")) && !text.trim().contains('\n') {
            self.add_named(name, text);
        }
    }

    /// Scans the `NAME=VALUE` lines of an environment file, a script or a Dockerfile, and returns
    /// the variables.
    fn scan_assignments(&mut self, text: &str, is_env_file: bool) -> BTreeMap<String, String> {
        let (mut found, mut expanded_bytes) = (BTreeMap::new(), 0);
        // In other files, a quoted value that spans lines can contain further assignments.
        let lines = env_entries(text).flat_map(|(_, entry)| {
            [entry].into_iter().chain(entry.lines().skip(1).filter(|_| !is_env_file))
        });
        for line in lines {
            let line = ["export ", "ENV ", "ARG "]
                .iter()
                .fold(line, |line, keyword| line.trim_prefix(keyword));
            let is_separator = |c| c == '=' || (c == ':' && is_env_file);
            let Some((name, _)) = line.split_once(is_separator) else { continue };
            // In other files, an indented or spaced assignment is source code.
            if !is_env_file && (name.contains(char::is_whitespace) || !is_secret_name(name)) {
                continue;
            }
            let mut visible = BTreeMap::new();
            if line.contains('$') && expanded_bytes <= EXPANDED_BYTES_MAX {
                visible.extend(found.clone().into_iter().chain(self.variables.clone()));
            }
            for (name, value) in env_file(line, &visible).unwrap_or_default() {
                expanded_bytes += value.len().saturating_sub(line.len());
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
                    self.scan_setting(name, value);
                }
                self.scan_command_keys(node);
                for (name, value) in entries {
                    if key == "services" {
                        self.add_public(&name.text);
                    }
                    match (text_at(node, "kind"), name.text.as_str()) {
                        (Some("Secret"), "data") => self.add_secret_data(value, true),
                        (Some("Secret"), "stringData") => self.add_secret_data(value, false),
                        (Some("ConfigMap"), "data") => self.scan_config_map_data(value),
                        _ => self.scan_node(&name.text, value),
                    }
                    if let ("environment", Some(text)) = (key, value.text()) {
                        self.scan_setting(&name.text, &self.interpolated(text));
                    }
                }
            }
            YamlValue::List(items) => {
                let words = items.iter().filter_map(YamlNode::text);
                let words = Vec::from_iter(words.map(|word| self.interpolated(word)));
                self.scan_arguments(words.iter().map(String::as_str));
                if key == "environment" {
                    let variables = words.iter().filter_map(|word| word.split_once('='));
                    variables.for_each(|(name, value)| self.scan_setting(name, value));
                }
                items.iter().for_each(|item| self.scan_node("", item));
            }
            YamlValue::Text(text) | YamlValue::Number(text) => {
                self.scan_variable(key, &self.interpolated(text));
            }
            YamlValue::Null | YamlValue::Bool(_) => {}
        }
    }

    /// Scans the command of a service, container, probe or step.
    fn scan_command_keys(&mut self, node: &YamlNode) {
        let mut words = Vec::new();
        for part in ["entrypoint", "command", "args", "test"].iter().filter_map(|key| node.get(key))
        {
            self.scan_script(&self.interpolated(part.text().unwrap_or_default()));
            let arguments = items(Some(part)).iter().filter_map(YamlNode::text);
            words.extend(arguments.map(|word| self.interpolated(word)));
        }
        self.scan_command(&Vec::from_iter(words.iter().map(String::as_str)));
    }

    /// Records the entries of a Kubernetes Secret.
    fn add_secret_data(&mut self, data: &YamlNode, is_encoded: bool) {
        for (name, value) in entries(Some(data)) {
            let text = value.text().unwrap_or_default();
            let decoded =
                STANDARD.decode(text.replace(['\n', ' '], "")).ok().filter(|_| is_encoded);
            let decoded = decoded.map(|bytes| String::from_utf8_lossy(&bytes).into_owned());
            self.add_secret_file(name, decoded.as_deref().unwrap_or(text));
        }
    }

    /// Records a secret that may be a configuration file, whose values a program prints separately.
    fn add_secret_file(&mut self, name: &str, text: &str) {
        self.add_named(name, text);
        self.scan_mounted_file(name, text, FileKind::Secret);
    }

    /// Scans the entries of a ConfigMap, each of which may be a variable or a file.
    fn scan_config_map_data(&mut self, data: &YamlNode) {
        for (name, value) in entries(Some(data)) {
            let text = value.text().unwrap_or_default();
            if text.contains(['\n', ' ', '{', '<']) {
                self.without_public_names(|collector| collector.scan_variable(name, text));
                self.scan_mounted_file(name, text, FileKind::Individual);
            } else {
                self.scan_setting(name, text);
            }
        }
    }

    /// Scans a Compose file's `secrets`, `configs`, `env_file` and bind mounts, and a
    /// kustomization's generators. Planning does not necessarily read their files.
    fn scan_secret_objects(&mut self, root: &YamlNode, source: &FileSource, base: &BaseDirectory) {
        let mut files = Vec::new();
        let mut read = |path: &str| {
            let path = base.resolve(path);
            files.extend(source.find(&path).canonicalize());
            let lossy =
                || Some(String::from_utf8_lossy(&source.read_bytes(&path).ok()?).into_owned());
            source.read_text(&path).ok().or_else(lossy)
        };

        for (name, secret) in entries(root.get("secrets")) {
            let field = |key| text_at(secret, key).map(|text| self.interpolated(text));
            let value = (field("file").and_then(|path| read(&path)).or_else(|| field("content")))
                .or_else(|| self.variables.get(&field("environment")?).cloned());
            self.add_secret_file(name, &value.unwrap_or_default());
        }

        for generator in items(root.get("secretGenerator")) {
            let literals = items(generator.get("literals")).iter().filter_map(YamlNode::text);
            for (name, value) in literals.filter_map(|literal| literal.split_once('=')) {
                self.add_named(name, value.trim_matches(['"', '\'']));
            }
            for file in items(generator.get("files")).iter().filter_map(YamlNode::text) {
                let (name, path) = file.split_once('=').unwrap_or((file_name(file), file));
                self.add_secret_file(name, &read(path).unwrap_or_default());
            }
            for path in items(generator.get("envs")).iter().filter_map(YamlNode::text) {
                let variables = self.scan_assignments(&read(path).unwrap_or_default(), true);
                variables.iter().for_each(|(name, value)| self.add_named(name, value));
            }
        }

        for files in entries(root.get("services")).filter_map(|(_, one)| one.get("env_file")) {
            for file in items(Some(files)).iter().chain([files]) {
                if let Some(path) = file.text().or_else(|| text_at(file, "path")) {
                    self.scan_env_file(&read(&self.interpolated(path)).unwrap_or_default());
                }
            }
        }

        for generator in items(root.get("configMapGenerator")) {
            for path in items(generator.get("envs")).iter().filter_map(YamlNode::text) {
                self.scan_env_file(&read(path).unwrap_or_default());
            }
        }
        self.files.extend(files);

        let mut paths = BTreeSet::new();
        for (name, config) in entries(root.get("configs")) {
            let field = |key| text_at(config, key).map(|text| self.interpolated(text));
            paths.extend(field("file"));
            let content = field("content").unwrap_or_default();
            self.scan_mounted_file(name, &content, FileKind::Individual);
        }
        for generator in items(root.get("configMapGenerator")) {
            let files = items(generator.get("files")).iter().filter_map(YamlNode::text);
            paths.extend(files.filter_map(|file| file.rsplit('=').next()).map(str::to_owned));
        }
        let services = entries(root.get("services"));
        for mount in services.flat_map(|(_, service)| items(service.get("volumes"))) {
            let mount = mount.text().or_else(|| text_at(mount, "source")).unwrap_or_default();
            let mount = self.interpolated(mount);
            let path = mount.split(':').next().filter(|path| path.starts_with(['.', '/']));
            paths.extend(path.map(str::to_owned));
        }

        // Only a confined source rejects system directories.
        paths.retain(|path| source.is_confined() || !path.starts_with('/'));
        let mut paths = Vec::from_iter(paths.iter().map(|path| base.resolve(path)));
        // Scan files first, because a directory can exhaust the limit.
        paths.sort_by_cached_key(|path| source.is_dir(path));
        paths.iter().for_each(|path| self.scan_mount(source, path));
    }

    /// Records the passwords in URLs, connection strings and SQL, and PEM private keys.
    pub(super) fn scan_text(&mut self, text: &str) {
        forms::sql_passwords(text).for_each(|password| self.add(password, UNNAMED));
        for (name, rest) in text.split(';').skip(1).filter_map(|pair| pair.split_once('=')) {
            if name.trim().eq_ignore_ascii_case("pwd") && !rest.starts_with('$') {
                self.add(rest.split(['\n', '"', '\'', ',', '}']).next().unwrap_or(rest), UNNAMED);
            }
        }
        let words = text.split(|c: char| c.is_whitespace() || "\"'".contains(c));
        words.filter_map(dsn_password).for_each(|password| self.add(password, UNNAMED));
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
                    self.add(&percent_decode_str(password).decode_utf8_lossy(), UNNAMED);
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
        // A command's check keeps its masked name when the user defines the variable of its password.
        let stem = name.trim_end_matches(|c: char| c == '_' || c.is_ascii_digit());
        if [SETUP_PASSWORD, TEST_PASSWORD, COMMAND_PASSWORD].contains(&stem) {
            self.add(value, UNNAMED);
        } else {
            self.add(value, &format!("${{{name}}}"));
        }
        // The value may be a connection string or a configuration file.
        self.scan_text(value);
        self.scan_arguments(value.split(|c: char| c.is_whitespace() || c == ';'));
    }

    /// Records a secret. The first name takes precedence.
    pub(super) fn add(&mut self, value: &str, placeholder: &str) {
        let value = value.trim();
        if !value.is_empty()
            && !is_reference(value)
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

/// Returns true for a reference to an unknown variable, which is not a value.
fn is_reference(value: &str) -> bool {
    (value.contains("${") && value.ends_with('}'))
        || (value.starts_with("$(") && value.ends_with(')'))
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

pub(super) fn text_at<'a>(node: &'a YamlNode, key: &str) -> Option<&'a str> {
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
