//! Parses `docker-compose.yml` (the Compose Specification) into a typed [`ComposeProject`].
//!
//! Every key in the specification is either supported, accepted and reported as ignored, or
//! rejected by name. No key is dropped silently. All errors in a file are reported together.
//!
//! Out of scope: images, Dockerfiles and mounts, which are resolved during planning.

mod build;
mod exported;
mod file;
mod forms;
mod layers;
mod model;
mod mounts;
mod paths;
mod ports;
mod references;
mod runtime;
mod scalars;
mod selection;
mod service;
mod size;
mod tags;
mod variables;

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::path::Path;
use std::sync::Arc;

use ipnet::{IpNet, Ipv4Net};
use squall_container::limits::ExpansionBudget;
use squall_container::{BaseDirectory, FileSource, WithOrigin, interpolate, values};
use squall_host::{Diagnostic, Diagnostics, Origin};
use squall_yaml::{Either, FileProblems, Located, OrderedMap, YamlNode};

pub use build::ServiceBuild;
pub use model::*;
pub use paths::{check_merged_paths, inherited_environment};
pub(crate) use references::inherit_mounts;
pub use tags::parse_yaml;

use exported::ExportedVariables;
use file::File;
use layers::{ComposeLayers, LineOrigins, merge};
use scalars::Boolean;
use service::{BRIDGE, ServiceReader};
use tags::Layer;

/// Settings that come from outside the Compose file.
#[derive(Clone, Debug, Default)]
pub struct ComposeOptions {
    /// Override files, merged in order as with `docker compose -f A -f B`. If empty, a main
    /// file with a default name selects the files in `COMPOSE_FILE`, or else an override file with a
    /// default name. The main file is not merged again, so listing only that file disables both.
    pub override_files: Vec<String>,
    /// A final YAML override that is merged last, with the name of the file that contains it.
    pub inline_override: Option<(Arc<str>, YamlNode)>,
    /// Values for `${VAR}`, which override those of `source` and of `.env`.
    pub variables: BTreeMap<String, String>,
    /// Looks up a variable of the process environment. Its value is never used, but it is an error
    /// if it would change the project.
    pub exported: Option<fn(&str) -> Option<String>>,
    /// Active profiles. `*` activates all.
    pub profiles: Vec<String>,
    /// The project name. Overrides all other sources.
    pub project_name: Option<String>,
    pub source: FileSource,
}

/// The default Compose file names, in lookup order.
pub const DEFAULT_FILE_NAMES: [&str; 4] =
    ["compose.yaml", "compose.yml", "docker-compose.yml", "docker-compose.yaml"];

/// Reads the project of the Compose file at `path`, with the `.env` file in the same directory.
pub fn read(path: &str, options: &ComposeOptions) -> Result<ComposeProject, Diagnostics> {
    let text = read_file(path, options)?;
    read_text(path, &text, &read_variables(path, options)?, options)
}

fn read_file(path: &str, options: &ComposeOptions) -> Result<String, Diagnostic> {
    let text = options.source.read_text(path);
    text.map_err(|message| Diagnostic::at(Origin::new(path, 0), message))
}

/// Returns the values for `${VAR}` in the project of the Compose file at `path`.
fn read_variables(
    path: &str,
    options: &ComposeOptions,
) -> Result<BTreeMap<String, String>, Diagnostics> {
    let mut outer = options.source.variables().clone();
    outer.extend(options.variables.clone());
    let dotenv = BaseDirectory::from_file(path).resolve(".env");
    if !Path::new(&dotenv).is_file() {
        return Ok(outer);
    }
    let text = read_file(&dotenv, options)?;
    let mut variables = values::env_file(&text, &outer)
        .map_err(|(line, message)| Diagnostic::at(Origin::new(&*dotenv, line), message))?;
    variables.extend(outer);

    let mut exported = ExportedVariables::new(options);
    exported.compare(&text, &variables, (&Origin::new(&*dotenv, 0), None), |text, used| {
        values::env_file(text, used).ok()
    });
    exported.check(&[])?;
    Ok(variables)
}

/// Parses the text of a Compose file. `path` is used to resolve relative paths and in diagnostics.
pub fn read_text(
    path: &str,
    text: &str,
    variables: &BTreeMap<String, String>,
    options: &ComposeOptions,
) -> Result<ComposeProject, Diagnostics> {
    let mut exported = ExportedVariables::new(options);
    if selection::is_default(path, options) {
        exported.compare_named(selection::COMPOSE_FILE, variables, &Origin::new(path, 0));
    }
    let files = selection::files(path, variables, options)?;
    // `COMPOSE_FILE` can start with another file.
    let text = &if files[0] == path { text.to_owned() } else { read_file(&files[0], options)? };
    let path = files[0].as_str();

    let mut problems = FileProblems::new(path);
    let layer = Layer::parse(path, text)?;
    let name = layer.root.get("name").and_then(|name| interpolate(name.text()?, variables).ok());
    let name = project_name(path, name.map(|name| name.text), variables, options);

    let mut interpolated = variables.clone();
    interpolated.insert("COMPOSE_PROJECT_NAME".to_owned(), name);
    let mut layers = ComposeLayers {
        variables: interpolated,
        source: &options.source,
        problems: &mut problems,
        exported: &mut exported,
        unset: Vec::new(),
        missing_required: Vec::new(),
        sources: LineOrigins::default(),
        depth: 0,
        budget: ExpansionBudget::default(),
    };

    let mut root = layers.resolve(path, &BaseDirectory::from_file(path), layer)?.root;
    for file in &files[1..] {
        root = merge(Some(root), layers.read(file, &BaseDirectory::from_file(file))?);
    }
    if let Some((file, node)) = &options.inline_override {
        let layer = Layer::untagged(node.clone());
        root = merge(Some(root), layers.resolve(file, &BaseDirectory::from_file(file), layer)?);
    }
    let ComposeLayers { unset, missing_required, sources, .. } = layers;

    let file: Option<File> = problems.read(&root);
    // Cross-key validation runs only if every individual key is valid.
    let file = file.filter(|_| problems.is_empty());
    let project = file.and_then(|file| {
        project(&files, (file, &root), &sources, variables, options, &mut problems)
    });

    let mut project = problems.finish(project).map_err(|mut problems| {
        let origins = problems.0.iter_mut().filter_map(|one| one.origin.as_mut());
        origins.for_each(|origin| sources.remap(origin));
        variables::explain(problems, &unset, &missing_required)
    })?;
    exported.compare_project(&project, (&root, &sources), variables);
    exported.check(&Vec::from_iter(project.inactive.iter().map(|it| it.name.as_str())))?;
    project.warnings = unset.iter().map(variables::UnsetVariable::warning).collect();
    Ok(project)
}

/// Returns the project's files in merge order, as they would be passed to `docker compose -f`.
pub fn files(path: &str, options: &ComposeOptions) -> Result<Vec<String>, Diagnostics> {
    Ok(selection::files(path, &read_variables(path, options)?, options)?)
}

fn project(
    files: &[String],
    (file, root): (File, &YamlNode),
    sources: &LineOrigins,
    variables: &BTreeMap<String, String>,
    options: &ComposeOptions,
    problems: &mut FileProblems,
) -> Option<ComposeProject> {
    let path = files[0].as_str();
    let Some(services) = file.services else {
        problems.add(0, "no `services:` in this file");
        return None;
    };
    let directory = BaseDirectory::from_file(path);
    let volume_names = file.volumes.0.iter().map(|(key, _)| {
        let name = root.get("volumes").and_then(|all| all.get(key)?.get("name")?.text());
        (String::clone(key), name.map(str::to_owned))
    });
    let versions = model::VersionSettings {
        written_name: file.name.clone(),
        volume_names: volume_names.collect(),
        ..Default::default()
    };

    let name = project_name(path, file.name, variables, options);
    let mut reader = ServiceReader {
        source: &options.source,
        sources,
        directory,
        variables,
        ignored: ignored_keys(problems, sources),
        problems,
        volumes: file.volumes.0.into_iter().map(|(name, _)| name).collect(),
        contents: BTreeMap::new(),
        budget: ExpansionBudget::default(),
        port_count: 0,
        unsupported: Vec::new(),
    };
    reader.declare("configs", file.configs);
    reader.declare("secrets", file.secrets);
    if !reader.problems.is_empty() {
        return None;
    }
    let mut project = ComposeProject {
        name,
        file: path.into(),
        files: files.to_vec(),
        source: options.source.clone(),
        services: Vec::new(),
        inactive: Vec::new(),
        networks: networks(&mut reader, file.networks),
        ignored: Vec::new(),
        warnings: Vec::new(),
        outside_paths: Vec::new(),
        versions,
    };
    let active = active_profiles(variables, options);
    let links = add_services(&mut project, &mut reader, services.value, root, &active);
    project.ignored = reader.ignored;
    for outside in paths::outside_paths(path, root, &options.source) {
        let error = Diagnostic::at(sources.origin(outside.line), outside.message);
        let mut services = project.services.iter_mut().chain(&mut project.inactive);
        let build =
            services.find(|it| it.name == outside.service).and_then(|it| it.build_section.as_mut());
        if let Some(build) = build.filter(|_| outside.key.starts_with("build.")) {
            Arc::make_mut(build).outside_paths.push(error.clone());
        }
        project.outside_paths.push((outside.service, error));
    }
    for (service, link) in links {
        add_link(&mut project, &service, link, problems);
    }
    check_references(&project, problems);
    if problems.is_empty() && problems.take(project.check_size()).is_some() {
        references::resolve(&mut project, problems);
    }
    if project.services.is_empty() {
        let message = "services: no service is active; activate a profile, or add a service without `profiles:`";
        problems.add(services.line, message);
    }
    Some(project)
}

/// Adds each service to the project, as active or inactive according to the `active` profiles.
/// Returns the `links:` entries of the active services, each with the name of its service.
fn add_services(
    project: &mut ComposeProject,
    reader: &mut ServiceReader<'_>,
    OrderedMap(services): OrderedMap<Located<String>, file::Service>,
    root: &YamlNode,
    active: &[String],
) -> Vec<(String, WithOrigin<String>)> {
    let mut links = Vec::new();
    let containers = services.iter().filter_map(|(_, raw)| raw.container_name.as_ref());
    let containers = Vec::from_iter(containers.map(|name| name.value.clone()));
    for (name, mut raw) in services {
        // The name of a container of the project resolves without a link.
        raw.external_links.retain(|link| !containers.contains(&link.value));
        let profiles = std::mem::take(&mut raw.profiles);
        let service_links = std::mem::take(&mut raw.links);
        let namespaces = [&raw.ipc, &raw.pid].into_iter().flatten();
        let owners = namespaces.filter_map(|it| Some((it.line, it.strip_prefix("service:")?)));
        let owners: Vec<_> = owners.map(|(line, name)| reader.at(line, name.to_owned())).collect();
        let mut service = reader.service(&name, raw);
        let config = root.get("services").and_then(|all| all.get(&name));
        service.config = config.map(serde_json::Value::from).unwrap_or_default().into();
        owners.into_iter().for_each(|owner| service.add_implicit_dependency(owner, true));
        let is_active = |profile: &String| active.iter().any(|a| a == profile || a == "*");
        let is_active = profiles.is_empty() || profiles.iter().any(is_active);
        service.build_section =
            ServiceBuild::new(&service, is_active, root, reader.variables).map(Arc::new);
        if is_active {
            let service_links = service_links.into_iter().map(|link| reader.located(link));
            links.extend(service_links.map(|link| (name.value.clone(), link)));
            project.services.push(service);
        } else {
            project.inactive.push(service);
        }
    }
    links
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

/// Returns true if a build context is a URL or a Git repository instead of a local path.
pub(crate) fn is_remote_context(context: &str) -> bool {
    context.contains("://") || context.starts_with("git@") || context.starts_with("github.com/")
}

/// Returns true if a context is a path that is relative to the Compose file.
pub(crate) fn is_relative_context(context: &str) -> bool {
    !is_remote_context(context)
        && !context.starts_with(['/', '~'])
        && !context.starts_with("service:")
}

/// Returns the project's name, reduced to the characters that Docker allows.
fn project_name(
    path: &str,
    in_file: Option<String>,
    variables: &BTreeMap<String, String>,
    options: &ComposeOptions,
) -> String {
    let given = options.project_name.as_ref().or(variables.get("COMPOSE_PROJECT_NAME")).cloned();
    let given = given.or(in_file).unwrap_or_else(|| BaseDirectory::from_file(path).name());
    let lower = given.to_lowercase();
    let is_allowed = |c: &char| c.is_ascii_lowercase() || c.is_ascii_digit() || "_-".contains(*c);
    let name: String = lower.chars().filter(is_allowed).collect();
    match name.trim_start_matches(['_', '-']) {
        "" => "compose".to_owned(),
        name => name.to_owned(),
    }
}

/// Returns the top-level networks and Docker's default bridge.
fn networks(
    reader: &mut ServiceReader<'_>,
    OrderedMap(all): OrderedMap<Located<String>, file::Network>,
) -> BTreeMap<String, WithOrigin<ComposeNetwork>> {
    let subnet = Some(Ipv4Net::new_assert(Ipv4Addr::new(172, 17, 0, 0), 16));
    let bridge = ComposeNetwork { name: Some("bridge".to_owned()), subnet, ipv4_disabled: None };
    let mut networks = BTreeMap::from([(BRIDGE.to_owned(), reader.at(0, bridge))]);
    for (key, raw) in all {
        let disabled = raw.enable_ipv4.filter(|is_enabled| !is_enabled.value.0);
        let ipv4_disabled = disabled.map(|disabled| reader.sources.origin(disabled.line));
        let mut network = ComposeNetwork { name: raw.name, subnet: None, ipv4_disabled };
        for Located { line, value } in raw.ipam.config.into_iter().filter_map(|it| it.subnet) {
            match value.0 {
                IpNet::V4(subnet) => network.subnet = network.subnet.or(Some(subnet)),
                IpNet::V6(subnet) => reader.note_ignored(line, format!("the IPv6 subnet {subnet}")),
            }
        }
        let bridges = ["bridge", "default", "overlay"];
        if let Some(driver) = raw.driver.filter(|driver| !bridges.contains(&driver.as_str())) {
            reader.note_ignored(driver.line, "driver: the network is simulated as a bridge");
        }
        if let Some(Located { line, value }) = raw.external
            && !matches!(value, Either::Left(Boolean(false)))
        {
            reader.note_ignored(line, "external");
            if let Either::Right(legacy) = value {
                network.name = network.name.or(legacy.name);
            }
            network.name.get_or_insert_with(|| key.value.clone());
        }
        networks.insert(key.value, reader.at(key.line, network));
    }
    networks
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
        if service.name == from {
            service.add_implicit_dependency(link.with(to.to_owned()), true);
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
            let path = service.path();
            let wanted = &value.service;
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
