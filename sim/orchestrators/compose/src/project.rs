//! Parses `docker-compose.yml` (the Compose Specification) into a typed [`ComposeProject`].
//!
//! Every key in the specification is either supported, accepted and reported as ignored, or
//! rejected by name. No key is dropped silently. All errors in a file are reported together.
//!
//! Out of scope: images, Dockerfiles and mounts, which are resolved during planning.

mod file;
mod forms;
mod layers;
mod model;
mod mounts;
mod paths;
mod ports;
mod scalars;
mod service;
mod size;
mod variables;

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::path::Path;
use std::sync::Arc;

use ipnet::Ipv4Net;
use squall_container::limits::ExpansionBudget;
use squall_container::{BaseDirectory, FileSource, WithOrigin, values};
use squall_host::{Diagnostic, Diagnostics, Origin};
use squall_yaml::{FileProblems, Located as InFile, OrderedMap, YamlNode};

pub use model::*;
pub use paths::{check_merged_paths, inherited_environment};

use file::File;
use layers::{ComposeLayers, LineOrigins, merge};
use service::{BRIDGE, ServiceReader};

/// Settings that come from outside the Compose file.
#[derive(Clone, Debug, Default)]
pub struct ComposeOptions {
    /// Override files, merged in order as with `docker compose -f A -f B`. If empty,
    /// `docker-compose.override.yml` is used if it exists.
    pub override_files: Vec<String>,
    /// A final YAML override that is merged last, with the name of the file that contains it.
    pub inline_override: Option<(Arc<str>, YamlNode)>,
    /// Values for `${VAR}`, which override `.env`. The process environment is never read.
    pub variables: BTreeMap<String, String>,
    /// Active profiles. `*` activates all.
    pub profiles: Vec<String>,
    /// The project name. Overrides all other sources.
    pub project_name: Option<String>,
    pub source: FileSource,
}

/// The default Compose file names, in lookup order.
pub const DEFAULT_FILE_NAMES: [&str; 4] =
    ["compose.yaml", "compose.yml", "docker-compose.yml", "docker-compose.yaml"];
const OVERRIDES: [&str; 4] = [
    "compose.override.yml",
    "compose.override.yaml",
    "docker-compose.override.yml",
    "docker-compose.override.yaml",
];

/// Reads the Compose file at `path` and the `.env` file in the same directory.
pub fn read(path: &str, options: &ComposeOptions) -> Result<ComposeProject, Diagnostics> {
    let read = |path: &str| {
        let text = options.source.read_text(path);
        text.map_err(|message| Diagnostic::at(Origin::new(path, 0), message))
    };
    let text = read(path)?;
    let mut variables = BTreeMap::new();
    let dotenv = BaseDirectory::from_file(path).resolve(".env");
    if Path::new(&dotenv).is_file() {
        let values = values::env_file(&read(&dotenv)?, &options.variables);
        variables = values
            .map_err(|(line, message)| Diagnostic::at(Origin::new(&*dotenv, line), message))?;
    }
    variables.extend(options.variables.clone());
    read_text(path, &text, &variables, options)
}

/// Parses the text of a Compose file. `path` is used to resolve relative paths and in diagnostics.
pub fn read_text(
    path: &str,
    text: &str,
    variables: &BTreeMap<String, String>,
    options: &ComposeOptions,
) -> Result<ComposeProject, Diagnostics> {
    let mut problems = FileProblems::new(path);
    let mut layers = ComposeLayers {
        variables,
        source: &options.source,
        problems: &mut problems,
        warnings: Vec::new(),
        missing_required: Vec::new(),
        sources: LineOrigins::default(),
        depth: 0,
        budget: ExpansionBudget::default(),
    };
    let mut root = layers.resolve(path, squall_yaml::parse(path, text)?)?;
    for file in override_files(path, options) {
        root = merge(Some(root), layers.read(&file)?);
    }
    if let Some((file, node)) = &options.inline_override {
        root = merge(Some(root), layers.resolve(file, node.clone())?);
    }
    let ComposeLayers { warnings, missing_required, sources, .. } = layers;
    let file: Option<File> = problems.read(&root);
    // Cross-key validation runs only if every individual key is valid.
    let file = file.filter(|_| problems.is_empty());
    let project =
        file.and_then(|file| project(path, file, &sources, variables, options, &mut problems));
    let mut project = problems.finish(project).map_err(|mut problems| {
        let origins = problems.0.iter_mut().filter_map(|one| one.origin.as_mut());
        origins.for_each(|origin| sources.remap(origin));
        variables::explain(problems, &warnings, &missing_required)
    })?;
    project.warnings = warnings;
    let outside = paths::outside_paths(path, &root, &options.source).into_iter();
    let errors =
        outside.map(|it| (it.service, Diagnostic::at(sources.origin(it.line), it.message)));
    project.outside_paths = errors.collect();
    Ok(project)
}

/// Returns the project's files in merge order, as they would be passed to `docker compose -f`.
pub fn files(path: &str, options: &ComposeOptions) -> Vec<String> {
    let further = override_files(path, options);
    std::iter::once(path.to_owned()).chain(further).collect()
}

/// Returns the override files that are merged into the main file.
fn override_files(path: &str, options: &ComposeOptions) -> Vec<String> {
    let name = path.rsplit('/').next().unwrap_or(path);
    if !options.override_files.is_empty() || !DEFAULT_FILE_NAMES.contains(&name) {
        return options.override_files.clone();
    }
    let directory = BaseDirectory::from_file(path);
    let mut overrides = OVERRIDES.iter().map(|name| directory.resolve(name));
    let found = overrides.find(|path| Path::new(path).is_file());
    found.into_iter().collect()
}

fn project(
    path: &str,
    file: File,
    sources: &LineOrigins,
    variables: &BTreeMap<String, String>,
    options: &ComposeOptions,
    problems: &mut FileProblems,
) -> Option<ComposeProject> {
    let Some(services) = file.services else {
        problems.add(0, "no `services:` in this file");
        return None;
    };
    let directory = BaseDirectory::from_file(path);
    let given = options.project_name.clone();
    let given = given.or_else(|| variables.get("COMPOSE_PROJECT_NAME").cloned());
    let name = project_name(&given.or(file.name).unwrap_or_else(|| directory.name()));
    let mut reader = ServiceReader {
        source: &options.source,
        sources,
        directory,
        variables,
        without_effect: ignored_keys(problems, sources),
        problems,
        volumes: file.volumes.0.into_iter().map(|(name, _)| name).collect(),
        contents: BTreeMap::new(),
        budget: ExpansionBudget::default(),
        port_count: 0,
    };
    reader.declare("configs", file.configs);
    reader.declare("secrets", file.secrets);
    if !reader.problems.is_empty() {
        return None;
    }
    let mut project = ComposeProject {
        name,
        file: path.into(),
        source: options.source.clone(),
        services: Vec::new(),
        inactive: Vec::new(),
        networks: networks(sources, file.networks),
        without_effect: Vec::new(),
        warnings: Vec::new(),
        outside_paths: Vec::new(),
    };
    let active = active_profiles(variables, options);
    let mut links = Vec::new();
    for (name, mut own) in services.value.0 {
        let profiles = std::mem::take(&mut own.profiles);
        let own_links = std::mem::take(&mut own.links);
        let service = reader.service(&name, own);
        let is_active = |profile: &String| active.iter().any(|a| a == profile || a == "*");
        if profiles.is_empty() || profiles.iter().any(is_active) {
            let own_links = own_links.into_iter().map(|link| reader.located(link));
            links.extend(own_links.map(|link| (name.value.clone(), link)));
            project.services.push(service);
        } else {
            project.inactive.push(service);
        }
    }
    project.without_effect = reader.without_effect;
    for (service, link) in links {
        add_link(&mut project, &service, link, problems);
    }
    check_references(&project, problems);
    if problems.is_empty() {
        problems.take(project.check_size());
    }
    if project.services.is_empty() {
        let message = "services: no service is active; activate a profile, or add a service without `profiles:`";
        problems.add(services.line, message);
    }
    Some(project)
}

/// Returns the ignored keys with their source locations.
fn ignored_keys(problems: &FileProblems, sources: &LineOrigins) -> Vec<(String, Origin)> {
    let all = problems.without_effect().iter().cloned();
    all.map(|(path, mut origin)| {
        sources.remap(&mut origin);
        let key = path.rsplit('.').next().unwrap_or(&path);
        (key.to_owned(), origin)
    })
    .collect()
}

/// Normalizes a project name to the characters that Docker allows.
fn project_name(given: &str) -> String {
    let lower = given.to_lowercase();
    let is_good = |c: &char| c.is_ascii_lowercase() || c.is_ascii_digit() || "_-".contains(*c);
    let name: String = lower.chars().filter(is_good).collect();
    match name.trim_start_matches(['_', '-']) {
        "" => "compose".to_owned(),
        name => name.to_owned(),
    }
}

/// Returns the top-level networks and Docker's default bridge.
fn networks(
    sources: &LineOrigins,
    OrderedMap(all): OrderedMap<InFile<String>, file::Network>,
) -> BTreeMap<String, WithOrigin<Option<Ipv4Net>>> {
    let network = |line, value| {
        let origin = sources.origin(line);
        WithOrigin { value, origin }
    };
    let declared = all.into_iter().map(|(name, own)| {
        let first = own.ipam.config.into_iter().next();
        let subnet = first.and_then(|config| config.subnet);
        let network = network(name.line, subnet.map(|subnet| subnet.0));
        (name.value, network)
    });
    let subnet = Ipv4Net::new_assert(Ipv4Addr::new(172, 17, 0, 0), 16);
    let bridge = (BRIDGE.to_owned(), network(0, Some(subnet)));
    std::iter::once(bridge).chain(declared).collect()
}

fn active_profiles(variables: &BTreeMap<String, String>, options: &ComposeOptions) -> Vec<String> {
    let mut active = options.profiles.clone();
    if let Some(list) = variables.get("COMPOSE_PROFILES") {
        active.extend(list.split(',').map(|p| p.trim().to_owned()));
    }
    active
}

/// Applies `links: [SERVICE:ALIAS]`: adds a dependency on the service and gives it an alias.
fn add_link(
    project: &mut ComposeProject,
    from: &str,
    link: WithOrigin<String>,
    problems: &mut FileProblems,
) {
    let WithOrigin { value, origin } = &link;
    let (to, alias) = value.split_once(':').unwrap_or((value, value));
    let is_alias = |network: &WithOrigin<ServiceNetwork>| {
        network.value.aliases.iter().any(|name| name == alias)
    };
    for service in &mut project.services {
        let has_alias = service.name == alias || service.networks.iter().any(is_alias);
        if service.name == to {
            for network in &mut service.networks {
                network.value.aliases.push(alias.to_owned());
            }
        } else if has_alias {
            let other = &service.name;
            let message = format!(
                "services.{from}.links: `{alias}` is already a name of the service {other}"
            );
            let help = "choose another alias: in Squall, an alias is visible to all services";
            problems.extend(Diagnostic::at(origin.clone(), message).help(help));
        }
        let mut known = service.depends_on.iter();
        if service.name == from && known.all(|known| known.value.service != to) {
            service.depends_on.push(link.with(ServiceDependency {
                service: to.to_owned(),
                condition: DependencyCondition::Started,
                required: true,
                restart: true,
            }));
        }
    }
}

/// Reports references to undefined networks and services.
fn check_references(project: &ComposeProject, problems: &mut FileProblems) {
    for service in &project.services {
        for WithOrigin { value, origin } in &service.networks {
            let name = &value.network;
            if name == "default" || project.networks.contains_key(name) {
                continue;
            }
            let message = format!("{}.networks: undefined network `{name}`", service.path());
            let help = format!("declare `{name}:` under the top-level `networks:`");
            problems.extend(Diagnostic::at(origin.clone(), message).help(help));
        }
        for WithOrigin { value, origin } in &service.depends_on {
            let (path, wanted) = (service.path(), &value.service);
            let is_in =
                |services: &[ComposeService]| services.iter().any(|one| one.name == *wanted);
            if is_in(&project.services) || !value.required {
                continue;
            }
            let at = |message: String| Diagnostic::at(origin.clone(), message);
            problems.extend(if is_in(&project.inactive) {
                at(format!(
                    "{path}.depends_on: the service `{wanted}` is in a profile that is not active"
                ))
                .help("activate one of its profiles, or set `required: false`")
            } else {
                at(format!("{path}.depends_on: no service `{wanted}`"))
            });
        }
    }
}
