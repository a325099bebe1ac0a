//! Prepares and runs a scenario's Compose files.
//!
//! Compose merges the files (`config`), and the result is adapted so that a run is isolated from
//! the user's resources and leaves nothing behind. Every resource gets Squall's label, and volumes
//! and networks get names specific to the run.
//!
//! | module | contents |
//! |---|---|
//! | `external` | replaces the volumes and networks that exist outside the run, and rejects other containers |
//! | `binds` | replaces the bind mounts that could change the project with copies |
//! | `builds` | replaces `build` sections with their images |
//! | `versions` | deploys other versions |
//!
//! Compose runs as a subprocess. Its output is shown if it fails.

mod binds;
mod builds;
mod external;
mod versions;

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use bollard::Docker;
use bollard::models::ContainerInspectResponse;
use bollard::query_parameters::InspectImageOptions;
use serde_json::{Value, json};
use squall_compose as files;
use squall_compose::plan::ComposePlan;
use squall_container::FileSource;
use squall_host::Mutex;
use squall_platform_common::{LABEL, RunOwner};
use squall_record::ContainerInfo;
use squall_scenario::{ImageReplacement, PlannedSystem, Scenario, ScenarioPlan};
use squall_subprocess::{Probe, Subprocess};

use crate::clean::COMPOSE;
use crate::containers::is_gone;
use crate::disks::LoopDisk;
use crate::preflight;
use crate::sdk::SdkMounts;
use binds::BindCopies;

/// A Compose project that can be started and removed.
#[derive(Debug)]
pub(crate) struct ComposeStack {
    /// The project name, which is unique to this run.
    pub(crate) project: String,
    program: Vec<&'static str>,
    file: PathBuf,
    directory: PathBuf,
    _lock: File,
    binds: BindCopies,
    /// How the run differs from the Compose files.
    pub(crate) notes: BTreeSet<String>,
    /// The services that run an existing image, although the project builds it.
    pub(crate) not_rebuilt: Vec<ContainerInfo>,
    /// The contents of `file`.
    current: Mutex<Value>,
    /// The Compose files of the versions that the steps deploy.
    versions: Vec<Value>,
    /// The replica counts that override those in the file, by service.
    replicas: Mutex<BTreeMap<String, u32>>,
    /// The counts of `system.scale`, which apply to the services that are not in `replicas`.
    initial_replicas: BTreeMap<String, u32>,
    /// The loop devices of services whose disk a step fills, by full volume name.
    disks: BTreeMap<String, LoopDisk>,
    /// The message directories, if the containers get the Antithesis SDK protocol.
    pub(crate) sdk: Option<SdkMounts>,
}

#[derive(Debug, thiserror::Error)]
pub enum StackError {
    #[error(
        "cannot run `docker compose` or `docker-compose` ({0}); install the Debian package `docker-compose`"
    )]
    NoCompose(String),
    /// A Compose command failed.
    #[error("`{command}` failed: {output}")]
    CommandFailed { command: String, output: String },
    #[error("{}", path.display())]
    File { path: PathBuf, source: io::Error },
    /// A bind mount is too large to copy.
    #[error(
        "{}: mounting this directory could change it, so the run needs its own copy, but the \
         directory is too large to copy",
        path.display()
    )]
    TooLarge { path: PathBuf },
    #[error(
        "cannot access {}, which `{service}` mounts ({reason}); correct the path or its permissions",
        path.display()
    )]
    Inaccessible { service: String, path: PathBuf, reason: io::Error },
    /// The daemon lacks an image that the project builds.
    #[error(
        "Docker has no image {image} for `{service}`{}",
        if *is_rebuilt {
            " after its build; set `DOCKER_HOST` to the daemon that the `docker` command uses"
        } else {
            "; run without `--no-build` to build it"
        }
    )]
    NoImage { service: String, image: String, is_rebuilt: bool },
    /// A step fills the disk of a service that has no volume.
    #[error(
        "cannot fill the disk of `{service}`: the service has no volume in the Compose file, \
         and only volumes can be filled on Docker"
    )]
    NoVolume { service: String },
    /// A `container_name` in the file is already used by another container.
    #[error(
        "`container_name: {name}` of `{service}` is taken by an existing container; remove or \
         rename that container, or add this to the scenario: `system: {{override: {{services: \
         {{{service}: {{container_name: ANOTHER}}}}}}}}`"
    )]
    NameTaken { service: String, name: String },
    /// A service refers to a container that the run does not create.
    #[error(
        "`{key}` of `{service}` uses the container `{name}`, which is not part of this run; define it \
         as a service, or pass `--allow-external {name}` to use and modify the existing container"
    )]
    ForeignContainer { service: String, key: &'static str, name: String },
    /// The daemon failed while checking container names or images.
    #[error("Docker request failed")]
    Daemon(#[from] bollard::errors::Error),
    #[error("cannot create a loop device: {0}")]
    Disk(String),
    /// The files, as Compose merges them, use a path outside the project.
    #[error("{0}")]
    OutsideProject(squall_host::Diagnostics),
    /// Compose's output could not be parsed.
    #[error("cannot parse the output of Compose: {0}")]
    Unreadable(String),
}

impl StackError {
    fn for_path(path: impl Into<PathBuf>) -> impl FnOnce(io::Error) -> Self {
        let path = path.into();
        |source| Self::File { path, source }
    }
}

impl ComposeStack {
    /// Prepares a scenario's Compose files for one run, with only the services in its plan.
    pub(crate) async fn prepare(
        docker: &Docker,
        scenario_plan: &ScenarioPlan,
        owner: &RunOwner,
    ) -> Result<Self, StackError> {
        let scenario: &Scenario = &scenario_plan.scenario;
        let program = program()?;
        let directory = owner.directory();
        let lock = owner.make_directory().map_err(StackError::for_path(&directory))?;
        let scale = scenario.system.scale.iter();
        let mut stack = Self {
            project: format!("squall-{owner}"),
            program,
            file: directory.join(COMPOSE),
            binds: BindCopies::new(&directory),
            directory,
            _lock: lock,
            notes: BTreeSet::new(),
            not_rebuilt: Vec::new(),
            current: Mutex::default(),
            versions: Vec::new(),
            replicas: Mutex::default(),
            initial_replicas: scale.map(|(name, it)| (name.to_string(), it.value)).collect(),
            disks: BTreeMap::new(),
            sdk: None,
        };

        let plans = Vec::from_iter(scenario_plan.all_versions().filter_map(PlannedSystem::compose));
        let mut roots = Vec::new();
        for index in 0..plans.len() {
            roots
                .push(stack.prepare_version(docker, scenario_plan, &plans[..=index], owner).await?);
        }
        for service in preflight::services_with_full_disk(scenario, plans[0]) {
            stack.attach_loop_disks(&mut roots[0], service)?;
        }
        if scenario_plan.provides_sdk() {
            let directory = stack.directory.join("sdk");
            let sdk = SdkMounts::install(
                &directory,
                roots.iter_mut().flat_map(|root| entries(root, "services")),
            );
            stack.sdk = Some(sdk.map_err(StackError::for_path(directory))?);
        }

        stack.versions = roots.split_off(1);
        stack.set_current(roots.remove(0))?;
        Ok(stack)
    }

    /// Returns the Compose file for the last of `plans`.
    async fn prepare_version(
        &mut self,
        docker: &Docker,
        scenario_plan: &ScenarioPlan,
        plans: &[&ComposePlan],
        owner: &RunOwner,
    ) -> Result<Value, StackError> {
        let plan = plans[plans.len() - 1];
        let ScenarioPlan { scenario, permissions, image_replacements, .. } = scenario_plan;
        let source = permissions.source(&scenario_plan.inputs.directory);
        let mut root = self.merge_files(scenario, plan, &source, &permissions.external).await?;

        let has_versions = !scenario_plan.versions.is_empty();
        if has_versions {
            versions::reuse_unchanged_sources(&mut root, plans);
        }
        if scenario.is_redeploy() {
            versions::label_revisions(&mut root, plan);
        }
        self.adapt(&mut root, plan, owner, &permissions.external)?;
        if let Some(policy) = permissions.pull {
            for (_, service) in entries(&mut root, "services") {
                service["pull_policy"] = policy.as_str().into();
            }
        }

        let is_replaced = |name: &str| image_replacements.iter().any(|it| it.unit == name);
        let exists = async |image: &str| match docker
            .inspect_image(image, None::<InspectImageOptions>)
            .await
        {
            Ok(_) => Ok(true),
            Err(error) if is_gone(&error) => Ok(false),
            Err(error) => Err(StackError::from(error)),
        };
        let is_rebuilt = !permissions.forbids_builds;
        for info in builds::use_images(&mut root, plan, is_rebuilt, is_replaced, exists).await? {
            if !self.not_rebuilt.contains(&info) {
                self.not_rebuilt.push(info);
            }
        }
        for replacement in image_replacements {
            replace_image(&mut root["services"][&replacement.unit], replacement);
        }
        check_container_names(docker, &mut root).await?;

        if has_versions {
            self.obtain_images(docker, &mut root, plan).await?;
        }
        Ok(root)
    }

    fn set_current(&self, root: Value) -> Result<(), StackError> {
        self.write(&self.file, &root)?;
        *self.current.lock() = root;
        Ok(())
    }

    async fn merge_files(
        &self,
        scenario: &Scenario,
        plan: &ComposePlan,
        source: &FileSource,
        allowed: &[String],
    ) -> Result<Value, StackError> {
        let system = &scenario.system;
        let paths = &plan.files;
        let mut command = self.compose();
        for file in paths {
            command.args(["--file", file]);
        }
        if let Some(inline_override) = &system.over {
            let path = self.directory.join("override.yaml");
            self.write(&path, &Value::from(inline_override))?;
            command.arg("--file").arg(path);
        }
        // Relative paths in all files are resolved against the directory of the first file.
        let here = Path::new(".");
        let project_directory = here.join(Path::new(&paths[0]).parent().unwrap_or(here));
        let project_directory =
            std::path::absolute(project_directory).map_err(StackError::for_path(&paths[0]))?;
        command.arg("--project-directory").arg(project_directory);
        for profile in &system.profiles {
            command.args(["--profile", profile]);
        }
        // This variable would make Compose read files that have not been checked.
        command.arg("config").envs(&plan.environment).env_remove("COMPOSE_ENV_FILES");
        let text = self.run(command, "config").await?;
        let root = squall_yaml::parse("compose.yaml", &text);
        let root = root.map_err(|error| StackError::Unreadable(error.to_string()))?;
        let merged = Value::from(&root);
        let is_planned = |name: &str| plan.services.iter().any(|it| it.name == name);
        let is_real = |volume: &str| external::is_volume_kept(&merged, volume, allowed);
        files::check_merged_paths(&paths[0], &root, source, is_planned, is_real)
            .map_err(StackError::OutsideProject)?;
        Ok(merged)
    }

    /// Adapts the merged Compose file to this run. It may use the `allowed` external resources.
    fn adapt(
        &mut self,
        root: &mut Value,
        plan: &ComposePlan,
        owner: &RunOwner,
        allowed: &[String],
    ) -> Result<(), StackError> {
        let is_planned = |name: &str| plan.services.iter().any(|service| service.name == name);
        retain(root.get_mut("services"), is_planned);
        for (_, service) in entries(root, "services") {
            add_label(service, owner);
            // Profiles have already been applied, and a pull could replace the user's image.
            retain(Some(service), |key| !["profiles", "pull_policy"].contains(&key));
            for key in ["depends_on", "links"] {
                retain(service.get_mut(key), is_planned);
            }
        }

        external::resolve_containers(root, plan, allowed)?;
        self.notes.extend(external::substitute(root, allowed));
        self.binds.redirect(root)?;
        self.rename_networks_in_labels(root);

        // The default network is implicit. Declare it so that it can be labelled.
        let _: &Value = &mut root["networks"]["default"];
        for kind in ["networks", "volumes"] {
            for (_, one) in entries(root, kind).filter(|(_, one)| !is_external(one)) {
                add_label(one, owner);
                // An explicit name could refer to an existing resource of the user.
                retain(Some(one), |key| !["name", "external"].contains(&key));
            }
        }
        root.as_object_mut().and_then(|keys| keys.remove("name"));
        Ok(())
    }

    /// Updates labels such as `traefik.docker.network`, because networks get new names in a run.
    fn rename_networks_in_labels(&self, root: &mut Value) {
        let internal = entries(root, "networks").filter(|(_, network)| !is_external(network));
        let renamed: BTreeMap<String, String> = internal
            .filter_map(|(key, network)| {
                Some((network.get("name")?.as_str()?.to_owned(), format!("{}_{key}", self.project)))
            })
            .collect();
        for (_, service) in entries(root, "services") {
            for (_, value) in entries(service, "labels").filter(|(key, _)| key.ends_with("network"))
            {
                if let Some(name) = value.as_str().and_then(|name| renamed.get(name)) {
                    *value = name.as_str().into();
                }
            }
        }
    }

    /// Replaces a service's volumes with loop devices that can be filled.
    fn attach_loop_disks(&mut self, root: &mut Value, service: &str) -> Result<(), StackError> {
        let mounts = root["services"][service]["volumes"].as_array();
        let mounts: Vec<String> = mounts.into_iter().flatten().filter_map(source).collect();
        let mut has_volume = false;
        for (name, volume) in entries(root, "volumes") {
            if !mounts.contains(name) || is_external(volume) {
                continue;
            }
            has_volume = true;
            let full_name = format!("{}_{name}", self.project);
            if self.disks.contains_key(&full_name) {
                continue; // Another service shares it.
            }
            let disk = LoopDisk::new(&self.directory.join(&full_name)).map_err(StackError::Disk)?;
            volume["driver"] = "local".into();
            volume["driver_opts"] = json!({"type": "ext4", "device": disk.device});
            self.disks.insert(full_name, disk);
        }
        if has_volume { Ok(()) } else { Err(StackError::NoVolume { service: service.to_owned() }) }
    }

    /// Returns true if a volume is a loop device that can be filled.
    pub(crate) fn is_disk(&self, volume: &str) -> bool {
        self.disks.contains_key(volume)
    }

    /// Writes a Compose file as JSON, which is valid YAML. Older Compose versions would read an
    /// unquoted `on` as `true`.
    fn write(&self, path: &Path, root: &Value) -> Result<(), StackError> {
        std::fs::write(path, root.to_string()).map_err(StackError::for_path(path))
    }

    /// Starts all services in dependency order.
    pub(crate) async fn up(&self) -> Result<(), StackError> {
        self.run_up(&["--detach"], &[]).await
    }

    /// Pulls images, and creates the containers without starting them.
    pub(crate) async fn create(&self) -> Result<(), StackError> {
        self.run_up(&["--no-start"], &[]).await
    }

    /// Scales a service to `replicas` containers.
    pub(crate) async fn scale(&self, service: &str, replicas: u32) -> Result<(), StackError> {
        self.replicas.lock().insert(service.to_owned(), replicas);
        self.run_up(&["--detach", "--no-deps", "--no-recreate"], &[service]).await
    }

    /// Recreates all containers of a service.
    pub(crate) async fn recreate(&self, service: &str) -> Result<(), StackError> {
        self.run_up(&["--detach", "--no-deps", "--force-recreate"], &[service]).await
    }

    /// Runs `compose up` for these services or, without any, for all, with the current replica counts.
    async fn run_up(&self, options: &[&str], services: &[&str]) -> Result<(), StackError> {
        let mut replicas = self.initial_replicas.clone();
        replicas.extend(self.replicas.lock().clone());
        replicas.retain(|name, _| services.is_empty() || services.contains(&name.as_str()));
        replicas.retain(|name, _| self.current.lock()["services"].get(name).is_some());
        let scale = Vec::from_iter(replicas.iter().map(|(name, n)| format!("--scale={name}={n}")));
        let options = options.iter().copied().chain(scale.iter().map(String::as_str));
        self.run_compose(["up"].into_iter().chain(options).chain(services.iter().copied())).await
    }

    /// Removes containers, networks and volumes.
    pub(crate) async fn down(&self) -> Result<(), StackError> {
        self.run_compose(["down", "--volumes", "--remove-orphans", "--timeout", "2"]).await
    }

    /// Runs Compose on the files of this run.
    async fn run_compose<'a>(
        &self,
        args: impl IntoIterator<Item = &'a str>,
    ) -> Result<(), StackError> {
        let args: Vec<&str> = args.into_iter().collect();
        let mut command = self.compose();
        command.args(["--project-name", &self.project]);
        command.arg("--file").arg(&self.file);
        // Compose v1 applies CPU limits only with this flag.
        if self.program.len() == 1 {
            command.arg("--compatibility");
        }
        command.args(&args);
        self.run(command, args[0]).await.map(drop)
    }

    /// Runs a Compose command to completion and returns its stdout.
    async fn run(&self, mut command: Command, what: &str) -> Result<String, StackError> {
        let text = async { Subprocess::spawn(&mut command, "")?.wait_async().await?.into_text() };
        text.await.map_err(|error| StackError::CommandFailed {
            command: format!("{} {what}", self.program.join(" ")),
            output: error.reason,
        })
    }

    fn compose(&self) -> Command {
        let mut command = Command::new(self.program[0]);
        command.args(&self.program[1..]);
        command.env_clear().envs(files::inherited_environment());
        // Use a separate process group, so that Ctrl-C in the terminal does not reach Compose.
        command.process_group(0);
        command
    }
}

fn program() -> Result<Vec<&'static str>, StackError> {
    let mut reasons = Vec::new();
    for program in [vec!["docker", "compose"], vec!["docker-compose"]] {
        let probe = Probe::run(Command::new(program[0]).args(&program[1..]).arg("version"));
        reasons.push(match probe {
            Ok(Probe::Available) => return Ok(program),
            Ok(Probe::NotInstalled) => format!("`{}` is not installed", program[0]),
            Ok(Probe::Failed(error)) => error.to_string(),
            Err(error) => {
                return Err(StackError::CommandFailed {
                    command: error.command,
                    output: error.reason,
                });
            }
        });
    }
    Err(StackError::NoCompose(reasons.join("; ")))
}

fn replace_image(service: &mut Value, replacement: &ImageReplacement) {
    retain(Some(service), |key| !["command", "pull_policy"].contains(&key));
    service["image"] = replacement.image.as_str().into();
    let escape = |word: &String| Value::from(word.replace('$', "$$"));
    service["entrypoint"] = replacement.command.iter().map(escape).collect();
    let Some(test) = service.pointer_mut("/healthcheck/test") else { return };
    let command = match test.as_array().map(Vec::as_slice) {
        Some([kind, command @ ..]) if kind == "CMD" => command.to_vec(),
        Some([kind, script]) if kind == "CMD-SHELL" => {
            vec!["sh".into(), "-c".into(), script.clone()]
        }
        Some(_) => return,
        None => vec!["sh".into(), "-c".into(), test.clone()],
    };
    let exec = replacement.exec.iter().map(escape);
    *test = ["CMD".into()].into_iter().chain(exec).chain(command).collect();
}

/// Fails if a `container_name` is already used by another container.
async fn check_container_names(docker: &Docker, root: &mut Value) -> Result<(), StackError> {
    for (service, keys) in entries(root, "services") {
        let Some(name) = keys["container_name"].as_str() else {
            continue;
        };
        // The daemon also matches a name against id prefixes.
        let has_name = |found: ContainerInspectResponse| {
            found.name.is_some_and(|found| found.trim_start_matches('/') == name)
        };
        match docker.inspect_container(name, None).await.map(has_name) {
            Ok(true) => {
                return Err(StackError::NameTaken {
                    service: service.clone(),
                    name: name.to_owned(),
                });
            }
            Ok(false) => {}
            Err(error) if is_gone(&error) => {}
            Err(error) => return Err(error.into()),
        }
    }
    Ok(())
}

fn image(service: &Value) -> Option<String> {
    service["image"].as_str().map(str::to_owned)
}

fn is_external(resource: &Value) -> bool {
    resource.get("external").is_some_and(|external| *external != false && *external != "false")
}

/// Returns the entries of a top-level mapping, such as `services`.
fn entries<'a>(
    root: &'a mut Value,
    key: &str,
) -> impl Iterator<Item = (&'a String, &'a mut Value)> {
    let entries = root.get_mut(key).and_then(Value::as_object_mut);
    entries.into_iter().flatten()
}

/// Adds the run's label. Labels may be a mapping or a list.
fn add_label(node: &mut Value, owner: &RunOwner) {
    set_label(node, LABEL, owner.to_string());
}

fn set_label(node: &mut Value, name: &str, value: String) {
    match &mut node["labels"] {
        Value::Array(labels) => labels.push(format!("{name}={value}").into()),
        labels => labels[name] = value.into(),
    }
}

/// Retains the entries of a mapping or list whose name satisfies `is_kept`. An `:alias` suffix, as
/// in `links`, is ignored.
fn retain(named: Option<&mut Value>, is_kept: impl Fn(&str) -> bool) {
    let is_kept = |name: &str| is_kept(name.split(':').next().unwrap_or(name));
    match named {
        Some(Value::Object(all)) => all.retain(|name, _| is_kept(name)),
        Some(Value::Array(all)) => all.retain(|name| name.as_str().is_some_and(is_kept)),
        _ => {}
    }
}

/// Returns a mount's source: a volume name or a path.
fn source(mount: &Value) -> Option<String> {
    let source = match mount {
        Value::String(short) => short.split(':').next()?,
        _ => mount["source"].as_str()?,
    };
    Some(source.to_owned())
}

/// Returns a mount's path in the container, without a trailing slash.
fn target(mount: &Value) -> Option<String> {
    let target = match mount {
        Value::String(short) => short.split(':').nth(1)?,
        _ => mount["target"].as_str()?,
    };
    Some(target.trim_end_matches('/').to_owned())
}

/// Returns a service's mounts.
fn mounts(service: &mut Value) -> impl Iterator<Item = &mut Value> {
    service.get_mut("volumes").and_then(Value::as_array_mut).into_iter().flatten()
}

#[cfg(test)]
mod tests {
    use squall_compose::ComposeOptions;

    use super::*;

    const FILES: &str = "
name: theirs
services:
  api:
    depends_on: {db: {condition: service_healthy}, cache: {condition: service_started}}
  db:
    labels: [a=b]
    volumes: ['data:/var/lib/postgresql/data', 'SOURCE:/import']
  other:
    pull_policy: always
    labels: {traefik.docker.network: back, caddy.network: proxy, other.network: shared}
  cache: {network_mode: 'container:other'}
networks:
  theirs: {external: true, name: shared}
  back: {name: back}
  front: {external: true, name: proxy}
volumes: {data: {name: precious}, orders: {external: true, name: orders}}
";

    /// Parses the output of `compose config`.
    pub(super) fn parse(text: &str) -> Value {
        Value::from(&squall_yaml::parse("x", text).unwrap())
    }

    /// Plans a Compose file as the project `shop`.
    pub(super) fn plan(text: &str) -> ComposePlan {
        let options =
            ComposeOptions { project_name: Some("shop".to_owned()), ..ComposeOptions::default() };
        let project = files::read_text("x", text, &Default::default(), &options).unwrap();
        let programs = squall_scenario::ProgramRegistry::for_real_platform();
        let planned = programs.with_context(programs.user_defined(), &[], |context| {
            squall_compose::plan::plan(&project, context)
        });
        planned.unwrap()
    }

    #[test]
    fn rewritten_compose_project_is_isolated_from_user_resources() {
        let [source, directory] = [(); 2].map(|()| tempfile::tempdir().unwrap());
        let directory = directory.path();
        let owner = RunOwner::generate();
        let mut stack = ComposeStack {
            project: "p".to_owned(),
            program: vec!["docker-compose"],
            file: directory.join(COMPOSE),
            directory: directory.to_owned(),
            _lock: File::open(directory).unwrap(),
            binds: BindCopies::new(directory),
            notes: BTreeSet::new(),
            not_rebuilt: Vec::new(),
            current: Mutex::default(),
            versions: Vec::new(),
            initial_replicas: BTreeMap::new(),
            replicas: Mutex::default(),
            disks: BTreeMap::new(),
            sdk: None,
        };
        let mut root = parse(&FILES.replace("SOURCE", &source.path().display().to_string()));
        let without_cache = plan("services: {api: {image: a}, db: {image: b}, other: {image: b}}");
        stack.adapt(&mut root, &without_cache, &owner, &["shared".to_owned()]).unwrap();

        let at = |path: &str| path.split('/').try_fold(&root, |node, key| node.get(key));
        assert!(at("name").is_none(), "the project has our name");
        assert!(at("services/cache").is_none() && at("services/api/depends_on/cache").is_none());
        assert!(at("services/api/depends_on/db").is_some());
        assert!(at("services/other/pull_policy").is_none());

        let labels = json!({LABEL: owner.to_string()});
        assert_eq!(root["services"]["api"]["labels"], labels);
        for resource in [
            "networks/default",
            "networks/back",
            "networks/front",
            "volumes/data",
            "volumes/orders",
        ] {
            assert_eq!(at(resource), Some(&json!({"labels": labels})), "{resource}");
        }
        assert_eq!(root["networks"]["theirs"], json!({"external": true, "name": "shared"}));
        assert_eq!(stack.notes.len(), 2);

        let labels = &root["services"]["other"]["labels"];
        assert_eq!(labels["traefik.docker.network"], "p_back");
        assert_eq!(labels["caddy.network"], "p_front");
        assert_eq!(labels["other.network"], "shared");

        let mounts = &root["services"]["db"]["volumes"];
        assert_eq!(mounts[0], "data:/var/lib/postgresql/data");
        assert!(Path::new(&super::source(&mounts[1]).unwrap()).starts_with(directory));
    }
}
