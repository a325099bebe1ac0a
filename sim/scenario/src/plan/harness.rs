//! Finds an Antithesis test harness in the images and mounts of a planned system: test templates,
//! SDKs and assertion catalogs.
//!
//! Out of scope: scheduling the commands (`squall_explore`).

mod container_files;
mod sdk;

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use squall_compose::MountSource;
use squall_compose::plan::ServicePlan;
use squall_container::LocalImage;
use squall_host::{Diagnostic, Diagnostics, Origin};
use squall_kubernetes::plan::PodContainer;
use squall_yaml::suggestion;

use super::{OutlineUnit, PlannedSystem, ScenarioPlan};
use crate::file::{ExecStep, Located, Scenario, TestCommand, TestCommandKind};
use container_files::{ContainerFiles, FileKind};

/// The directory that contains the test templates.
const TEMPLATES: &str = "/opt/antithesis/test/v1";

/// Files with this prefix are not commands.
const HELPER: &str = "helper_";

const PREFIXES: [(&str, TestCommandKind); 7] = [
    ("first_", TestCommandKind::First),
    ("parallel_driver_", TestCommandKind::ParallelDriver),
    ("serial_driver_", TestCommandKind::SerialDriver),
    ("singleton_driver_", TestCommandKind::SingletonDriver),
    ("anytime_", TestCommandKind::Anytime),
    ("eventually_", TestCommandKind::Eventually),
    ("finally_", TestCommandKind::Finally),
];

/// The parts of a test harness that a scenario uses.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct TestHarness {
    /// The templates from which a seed selects one.
    pub templates: Vec<TestTemplate>,
    /// Commands that print an assertion catalog as SDK messages.
    pub catalogs: Vec<ExecStep>,
    /// Whether a container uses an Antithesis SDK. Not detected if the scenario sets
    /// `antithesis.sdk`.
    pub uses_sdk: bool,
}

/// A set of commands that can be combined in one run.
#[derive(Clone, Debug, PartialEq)]
pub struct TestTemplate {
    /// The name of the template's directory, or `None` for the scenario's `commands`.
    pub name: Option<String>,
    /// One entry per command and container.
    pub commands: Vec<TestCommand>,
}

impl TestHarness {
    /// Searches the containers of a plan, as far as its scenario allows, and adds the scenario's
    /// own `commands`.
    pub fn discover(plan: &ScenarioPlan) -> Result<Self, Diagnostics> {
        let scenario = &plan.scenario;
        let containers = inspect(scenario, &plan.cluster, &plan.outline);
        let settings = &scenario.antithesis;
        let mut problems = Vec::new();
        let mut templates = templates(scenario, &containers, &mut problems);
        if !scenario.commands.is_empty() {
            templates.push(TestTemplate { name: None, commands: scenario.commands.clone() });
        }
        if problems.is_empty() {
            problems.extend(templates.iter().filter_map(|template| template.check(scenario)));
        }
        Diagnostics::check(problems)?;
        let is_disabled =
            settings.sdk == Some(false) || settings.templates.as_ref().is_some_and(Vec::is_empty);
        Ok(Self {
            templates,
            catalogs: if is_disabled { Vec::new() } else { catalogs(&containers) },
            uses_sdk: settings.sdk.is_none() && containers.iter().any(InspectedContainer::uses_sdk),
        })
    }

    /// Returns the commands of all templates.
    pub fn commands(&self) -> impl Iterator<Item = &TestCommand> {
        self.templates.iter().flat_map(|template| &template.commands)
    }
}

impl TestTemplate {
    /// Returns an error if the template has no command that can run during the phases.
    fn check(&self, scenario: &Scenario) -> Option<Diagnostic> {
        use TestCommandKind::{Eventually, Finally, First};
        let mut kinds = self.commands.iter().map(|command| command.kind);
        if kinds.any(|kind| !matches!(kind, First | Eventually | Finally)) {
            return None;
        }
        let template = match &self.name {
            Some(name) => format!("the test template {TEMPLATES}/{name}"),
            None => "`commands`".to_owned(),
        };
        let line = self.commands.first().map_or(0, |command| command.name.line);
        let help =
            "add a `parallel_driver`, `serial_driver`, `singleton_driver` or `anytime` command";
        Some(scenario.diagnostic(line, format!("{template} has no driver")).help(help))
    }
}

/// The files and the command of the containers that share a definition.
struct InspectedContainer {
    /// The service or workload.
    name: String,
    origin: Origin,
    /// The targets in which commands can run. Empty for a job, and for the further containers of a
    /// pod.
    targets: Vec<String>,
    is_job: bool,
    files: ContainerFiles,
    args: Vec<String>,
    env: BTreeMap<String, String>,
    workdir: String,
}

fn inspect(
    scenario: &Scenario,
    system: &PlannedSystem,
    outline: &super::SystemOutline,
) -> Vec<InspectedContainer> {
    let mut containers = Vec::new();
    match system {
        PlannedSystem::Compose(system) => {
            let directory = Path::new(&*scenario.file)
                .with_file_name(scenario.system.manifests.project_directory());
            for (service, unit) in system.services.iter().zip(&outline.units) {
                containers.push(InspectedContainer::from_service(service, unit, &directory));
            }
        }
        PlannedSystem::Kubernetes(system, _) => {
            for (workload, unit) in system.workloads.iter().zip(&outline.units) {
                let definitions = workload.template.containers.iter().enumerate();
                containers.extend(definitions.map(|(index, container)| {
                    InspectedContainer::from_pod_container(container, unit, index == 0)
                }));
            }
        }
    }
    containers
}

impl InspectedContainer {
    fn from_service(service: &ServicePlan, unit: &OutlineUnit, directory: &Path) -> Self {
        let launch = &service.launch;
        let binds = service.mounts.iter().filter_map(|mount| match &mount.value.source {
            MountSource::Path(path) => Some(((&mount.value.target).into(), directory.join(path))),
            _ => None,
        });
        Self {
            name: unit.name.clone(),
            origin: service.origin.clone(),
            targets: if unit.is_job { Vec::new() } else { unit.pods.clone() },
            is_job: unit.is_job,
            files: ContainerFiles {
                root: launch.image.as_ref().map(|image| image.root.clone()),
                binds: binds.collect(),
                inline: launch.files.all().map(|(path, _)| path.into()).collect(),
            },
            args: launch.args.clone(),
            env: launch.env.clone(),
            workdir: launch.working_dir.clone().unwrap_or_default(),
        }
    }

    fn from_pod_container(container: &PodContainer, unit: &OutlineUnit, is_first: bool) -> Self {
        let env = container
            .env
            .iter()
            .filter_map(|(name, value)| Some((name.clone(), value.text()?.to_owned())));
        let image = container.deployed.as_ref();
        Self {
            name: unit.name.clone(),
            origin: container.origin.clone(),
            targets: if is_first && !unit.is_job { unit.pods.clone() } else { Vec::new() },
            is_job: unit.is_job,
            files: ContainerFiles {
                root: image.map(|image| image.files.root.clone()),
                binds: BTreeMap::new(),
                inline: container.files.keys().map(PathBuf::from).collect(),
            },
            args: container.args.clone(),
            env: env.collect(),
            workdir: image.map(|image| image.working_dir.clone()).unwrap_or_default(),
        }
    }

    /// Lists a directory that belongs to the test templates, without its helpers.
    fn list(&self, directory: &Path, problems: &mut Vec<Diagnostic>) -> BTreeSet<String> {
        let mut names = self.files.list(directory).unwrap_or_else(|error| {
            problems.push(self.error(directory, &format!("cannot be listed: {error}")));
            BTreeSet::new()
        });
        names.retain(|name| !name.starts_with(HELPER));
        names
    }

    fn commands(&self, directory: &Path, problems: &mut Vec<Diagnostic>) -> Vec<TestCommand> {
        let mut commands = Vec::new();
        for name in self.list(directory, problems) {
            let path = directory.join(&name);
            let prefix = PREFIXES.iter().find(|(prefix, _)| name.starts_with(prefix));
            match (self.files.kind(&path), prefix) {
                (Some(FileKind::Directory), _) => {}
                (_, None) => {
                    let prefixes = PREFIXES.map(|(prefix, _)| prefix).join("`, `");
                    let help = format!("start its name with `{prefixes}` or `{HELPER}`");
                    problems.push(self.error(&path, "is not a test command").help(help));
                }
                (Some(FileKind::Executable), Some((_, kind))) => {
                    commands.extend(self.targets.iter().map(|target| TestCommand {
                        kind: *kind,
                        name: name.clone().into(),
                        service: target.clone().into(),
                        command: vec![path.display().to_string()],
                    }));
                }
                (Some(FileKind::Other), _) => {
                    problems
                        .push(self.error(&path, "is not executable").help("run `chmod +x` on it"));
                }
                (None, _) => problems.push(self.error(&path, "is a broken symlink")),
            }
        }
        commands
    }

    fn error(&self, path: &Path, what: &str) -> Diagnostic {
        Diagnostic::at(self.origin.clone(), format!("{}: {} {what}", self.name, path.display()))
    }
}

/// Returns the templates that the scenario selects, merged across containers and sorted by name.
fn templates(
    scenario: &Scenario,
    containers: &[InspectedContainer],
    problems: &mut Vec<Diagnostic>,
) -> Vec<TestTemplate> {
    let selected: Option<&[Located<String>]> = match &scenario.antithesis.templates {
        None if scenario.has_workload() || !scenario.commands.is_empty() => return Vec::new(),
        Some(names) if names.is_empty() => return Vec::new(),
        names => names.as_deref(),
    };

    let mut known = BTreeSet::new();
    let mut templates: BTreeMap<String, Vec<TestCommand>> = BTreeMap::new();
    for container in containers.iter().filter(|container| !container.is_job) {
        for name in container.list(Path::new(TEMPLATES), problems) {
            let directory = Path::new(TEMPLATES).join(&name);
            if container.files.kind(&directory) != Some(FileKind::Directory) {
                continue;
            }
            if selected.is_none_or(|names| names.iter().any(|one| one.value == name)) {
                let commands = container.commands(&directory, problems);
                templates.entry(name.clone()).or_default().extend(commands);
            }
            known.insert(name);
        }
    }

    let known = Vec::from_iter(known);
    // A placeholder image has no templates.
    let placeholder = Some(LocalImage::placeholder().root);
    let selected = selected.filter(|_| containers.iter().all(|it| it.files.root != placeholder));
    for name in selected.into_iter().flatten().filter(|name| !known.contains(name)) {
        let message = format!(
            "no container has the test template {TEMPLATES}/{template}",
            template = name.value
        );
        let help = match known.as_slice() {
            [] => "check that `use` does not replace its image".to_owned(),
            known => suggestion(name, known),
        };
        problems.push(scenario.diagnostic(name.line, message).help(help));
    }

    let templates = templates.into_iter();
    templates.map(|(name, commands)| TestTemplate { name: Some(name), commands }).collect()
}

/// Returns one command per distinct image that has a Python catalog.
fn catalogs(containers: &[InspectedContainer]) -> Vec<ExecStep> {
    let mut seen = BTreeSet::new();
    let catalogs = containers.iter().filter_map(|container| {
        let target = container.targets.first()?;
        let command = container.catalog_command()?;
        let files = &container.files;
        seen.insert((&files.root, &files.binds)).then(|| ExecStep {
            name: Some("assertion catalog".to_owned()),
            // Older versions of the SDK have no such module.
            status: None,
            ..ExecStep::new(target.clone().into(), command)
        })
    });
    catalogs.collect()
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::os::unix::fs::PermissionsExt;

    use squall_container::LocalImage;

    use super::*;
    use crate::{ImageLookup, ProgramRegistry};

    /// Searches the services `a` and `b`, whose images have these files. A name that ends in `!` is
    /// not executable. The project directory `mounted` is a template of `b`.
    fn discover(files: &[&str], scenario: &str) -> Result<TestHarness, String> {
        let directory = tempfile::tempdir().unwrap();
        let root = directory.path().to_owned();
        for file in files {
            let path = root.join(file.replace("V1", &TEMPLATES[1..]).trim_end_matches('!'));
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(&path, if file.contains("sdk") { "..libvoidstar.so.." } else { "" }).unwrap();
            let mode = if file.ends_with('!') { 0o644 } else { 0o755 };
            fs::set_permissions(path, fs::Permissions::from_mode(mode)).unwrap();
        }
        let mount = format!("./mounted:{TEMPLATES}/mounted");
        let mount = if root.join("mounted").exists() { &mount } else { "" };
        let compose = format!(
            "services:\n  a: {{image: acme/a, scale: 2, command: sdk}}\n  b: {{image: acme/b, command: b, volumes: [{mount}]}}"
        );
        fs::write(root.join("compose.yaml"), compose).unwrap();
        let text = format!("scenario: x\nsystem: {{compose: compose.yaml}}\n{scenario}");
        let path = root.join("x.yaml");
        fs::write(&path, text).unwrap();
        let mut programs = ProgramRegistry::for_real_platform();
        programs.images = Some(ImageLookup::new(move |_, image| {
            Ok(LocalImage::new(root.join(&image.reference[5..]), "{}"))
        }));
        let plan = ScenarioPlan::open(&path, &programs).unwrap();
        TestHarness::discover(&plan).map_err(|error| error.to_string())
    }

    #[test]
    fn test_commands_are_collected_from_all_containers_and_mounts() {
        let files = [
            "a/V1/t/parallel_driver_x",
            "a/V1/t/helper_y!",
            "a/V1/t/lib/z.py!",
            "b/V1/t/finally_z",
            "mounted/anytime_m",
        ];
        let harness = discover(&files, "").unwrap();
        let commands = harness.commands().map(|one| (one.service.as_str(), one.name.as_str()));
        let driver = "parallel_driver_x";
        let expected = [("b", "anytime_m"), ("a-1", driver), ("a-2", driver), ("b", "finally_z")];
        assert_eq!(commands.collect::<Vec<_>>(), expected);
        let count = |scenario| discover(&files, scenario).unwrap().templates.len();
        assert_eq!([count(""), count("antithesis: {templates: [t]}")], [2, 1]);
        assert_eq!(count("workload: {service: b, command: pytest}"), 0);
    }

    #[test]
    fn invalid_templates_are_rejected() {
        for (file, scenario, expected) in [
            ("a/V1/t/driver", "", "t/driver is not a test command"),
            ("a/V1/t/anytime_x!", "", "anytime_x is not executable"),
            ("a/V1/t/first_x", "", "v1/t has no driver"),
            ("a/V1/t/anytime_x", "antithesis: {templates: [u]}", "no container has the test"),
            ("a/x", "commands: [{first: a, service: b, command: c}]", "`commands` has no driver"),
        ] {
            let error = discover(&[file], scenario).unwrap_err();
            assert!(error.contains(expected), "{file}: {error}");
        }
    }

    #[test]
    fn antithesis_sdk_and_assertion_catalog_are_detected_in_container_files() {
        let uses_sdk = |file| discover(&[file], "").unwrap().uses_sdk;
        assert!(uses_sdk("a/usr/bin/sdk") && uses_sdk("b/usr/lib/libvoidstar.so"));
        assert!(uses_sdk("b/usr/local/lib/python3.12/site-packages/antithesis/assertions.py"));
        assert!(!uses_sdk("b/usr/bin/b") && !uses_sdk("b/usr/bin/sdk"));
        let files = ["b/usr/bin/python", "b/opt/antithesis/catalog/app/main.py"];
        let catalogs = discover(&files, "").unwrap().catalogs;
        let commands: Vec<String> = catalogs.iter().map(ExecStep::command_line).collect();
        assert_eq!(commands, ["python -m antithesis.catalog /opt/antithesis/catalog"]);
    }
}
