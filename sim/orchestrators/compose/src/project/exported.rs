//! Rejects a project that an exported variable would change, because Compose would then run another
//! system than Squall does.
//!
//! The process environment is only compared. Its values reach neither the project nor an error.

use std::collections::{BTreeMap, BTreeSet};

use squall_container::interpolate;
use squall_host::{Diagnostic, Diagnostics, Origin};
use squall_yaml::{YamlNode, YamlValue};

use super::layers::LineOrigins;
use super::paths::is_inherited;
use super::{ComposeOptions, ComposeProject};

/// Variables that describe the machine or the session, in addition to those that Compose inherits.
const AMBIENT: [&str; 21] = [
    "CI",
    "COLUMNS",
    "COMPOSE_PROJECT_NAME",
    "DISPLAY",
    "EUID",
    "GID",
    "HOSTNAME",
    "LANG",
    "LANGUAGE",
    "LINES",
    "LOGNAME",
    "OLDPWD",
    "PWD",
    "SHELL",
    "SHLVL",
    "SSH_AUTH_SOCK",
    "TZ",
    "UID",
    "USERNAME",
    "WAYLAND_DISPLAY",
    "no_proxy",
];

type Variables = BTreeMap<String, String>;

/// Collects the uses of variables whose exported value would make a difference.
pub(super) struct ExportedVariables {
    options: ComposeOptions,
    conflicts: Vec<Conflict>,
}

struct Conflict {
    name: String,
    origin: Origin,
    /// The service that uses the variable, if only that one does.
    service: Option<String>,
}

impl ExportedVariables {
    pub(super) fn new(options: &ComposeOptions) -> Self {
        Self { options: options.clone(), conflicts: Vec::new() }
    }

    /// Records the exported variables in `text`, if they change what `expand` makes of it.
    pub(super) fn compare<T: PartialEq>(
        &mut self,
        text: &str,
        variables: &Variables,
        (origin, service): (&Origin, Option<&str>),
        expand: impl Fn(&str, &Variables) -> T,
    ) {
        let names = referenced_names(text);
        let differing = Variables::from_iter(names.iter().filter_map(|name| {
            let value = self.value(name).filter(|value| variables.get(*name) != Some(value))?;
            Some(((*name).to_owned(), value))
        }));
        if differing.is_empty() {
            return;
        }

        let used = names.iter().filter_map(|name| variables.get_key_value(*name));
        let mut used =
            Variables::from_iter(used.map(|(name, value)| (name.clone(), value.clone())));
        let own = expand(text, &used);
        used.extend(differing.clone());
        if expand(text, &used) != own {
            for name in differing.into_keys() {
                let service = service.map(str::to_owned);
                self.conflicts.push(Conflict { name, origin: origin.clone(), service });
            }
        }
    }

    /// Like [`Self::compare`], for a variable that is used by its name.
    pub(super) fn compare_named(&mut self, name: &str, variables: &Variables, origin: &Origin) {
        self.compare(&format!("${{{name}}}"), variables, (origin, None), |text, variables| {
            interpolate(text, variables).ok().map(|it| it.text)
        });
    }

    /// Compares the variables that a project uses without `${…}`. `root` is its merged file.
    pub(super) fn compare_project(
        &mut self,
        project: &ComposeProject,
        (root, sources): (&YamlNode, &LineOrigins),
        variables: &Variables,
    ) {
        for service in &project.services {
            let config = &service.config;
            for list in [&config["environment"], &config["build"]["args"]] {
                let keys = list.as_object().into_iter().flatten();
                let keys = keys.filter(|(_, value)| value.is_null()).map(|(name, _)| name.as_str());
                let items = list.as_array().into_iter().flatten().filter_map(|it| it.as_str());
                for name in keys.chain(items.filter(|item| !item.contains('='))) {
                    self.compare_named(name, variables, &service.origin);
                }
            }
        }

        for section in ["configs", "secrets"].into_iter().filter_map(|key| root.get(key)) {
            let YamlValue::Map(entries) = &section.value else { continue };
            for node in entries.iter().filter_map(|(_, entry)| entry.get("environment")) {
                let name = node.text().unwrap_or_default();
                self.compare_named(name, variables, &sources.origin(node.line));
            }
        }

        let mut services = project.services.iter().chain(&project.inactive);
        if self.options.profiles.is_empty()
            && services.any(|it| it.config.get("profiles").is_some())
        {
            self.compare_named("COMPOSE_PROFILES", variables, &sources.origin(0));
        }
    }

    /// Fails with one error for each variable, unless only `inactive` services use it.
    pub(super) fn check(self, inactive: &[&str]) -> Result<(), Diagnostics> {
        let mut reported = BTreeSet::new();
        let mut errors = Vec::new();
        for Conflict { name, origin, service } in self.conflicts {
            if service.is_some_and(|it| inactive.contains(&it.as_str()))
                || !reported.insert(name.clone())
            {
                continue;
            }
            let message = format!(
                "the exported variable {name} would change this project, but Squall does not use your environment"
            );
            let help = format!(
                "to use its value, pass `--allow-env {name}`; otherwise unset it, or set it under `system.environment` in a scenario"
            );
            errors.push(Diagnostic::at(origin, message).help(help));
        }
        Diagnostics::check(errors)
    }

    /// Returns the exported value of a variable, unless the variable is ambient or explicitly set.
    fn value(&self, name: &str) -> Option<String> {
        let is_ambient = AMBIENT.contains(&name) || is_inherited(name) || name.starts_with("XDG_");
        if is_ambient || self.options.variables.contains_key(name) {
            return None;
        }
        (self.options.exported?)(name)
    }
}

/// Returns the names that follow a `$` or `${`. Some may be escaped or quoted.
fn referenced_names(text: &str) -> BTreeSet<&str> {
    let rests = text.split('$').skip(1).map(|rest| rest.trim_prefix('{'));
    let names = rests
        .filter_map(|rest| rest.split(|c: char| c != '_' && !c.is_ascii_alphanumeric()).next());
    names.filter(|name| !name.is_empty()).collect()
}
