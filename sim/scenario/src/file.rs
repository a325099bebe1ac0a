//! The scenario file as typed values, with source line numbers.
//!
//! Parsing validates everything that depends only on the file: keys, quantities, client names, and
//! step times. [`crate::plan`] validates references to the system, such as service names.
//!
//! | part of the file | module |
//! |---|---|
//! | `scenario`, `description`, `seed`, `expected` | `raw` |
//! | `allow_failure` | `allow_failure` |
//! | `finding`, `accepted` | `finding` |
//! | `experiments`, `requests` | `default_experiments` |
//! | `system` | [`system`] |
//! | `variants` | `variant` |
//! | `system.use` | [`program`] |
//! | `compose`, `kubernetes` and related keys | [`manifests`] |
//! | `network`, `links` | [`link`] |
//! | `cpu`, `tolerance` | `settings` |
//! | `invariants`, `recovery`, `exits` | `squall_check` |
//! | `properties`, `default_properties` | [`property`] |
//! | `commands`, `antithesis` | [`test_template`] |
//! | `clients` | [`client`] |
//! | a client's `generate` and `distinct` | [`generate`], [`template`] |
//! | `workload` with `generate` | [`workload`] |
//! | `roles` | [`role`] |
//! | `phases` | [`phase`] |
//! | a phase's `for`, `requests`, `wait` and `workload` | [`length`] |
//! | `load` in a phase or step | [`load`] |
//! | a phase's `steps` | [`step`] |
//! | a phase's `expect` | [`expect`] |
//! | a phase's `explore` | [`explore`] |
//! | a step from `$SQUALL step` | `requested_step` |
//! | the default scenario for manifests | `starter` |
//! | `-f` and `--profile` | `selection` |
//! | help for unknown keys and misshapen values | `hints` |
//! | serialization | [`mod@write`] |
//! | the paths of a scenario that is saved in another directory | [`relocate`] |
//! | value types shared by many keys | `values` |
//!
//! Most parsed types have a `Raw…` counterpart that mirrors the YAML. The doc comments on the raw
//! types become the JSON schema ([`schema()`]) and the key reference in the book.

mod allow_failure;
pub mod client;
mod default_experiments;
pub mod expect;
mod experiment;
pub mod explore;
mod finding;
pub mod generate;
mod hints;
pub mod length;
pub mod link;
pub mod load;
pub mod manifests;
pub mod phase;
pub mod program;
pub mod property;
mod raw;
pub mod relocate;
pub(crate) mod requested_step;
pub mod role;
mod selection;
mod settings;
mod start_time;
mod starter;
pub mod step;
pub mod system;
pub mod template;
pub mod test_template;
mod values;
mod variant;
pub mod workload;
pub mod write;

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use squall_check::verdict::Control;
use squall_check::{Invariant, InvariantRegistry};
use squall_container::FileSource;
use squall_fault::Link;
use squall_host::{Diagnostic, Diagnostics, Origin};
use squall_record::Verdict;
use squall_yaml::{FileProblems, YamlNode, YamlValue, parse};

pub use allow_failure::KnownFailure;
pub use client::{HttpUrl, RequestPace, ResponseExtractor, ScenarioClient};
pub use default_experiments::DefaultExperiments;
pub use expect::{ExpectedQuantity, LatencyPercentile, PhaseExpectation, RequestRun, ServingLayer};
pub use experiment::ExperimentGroup;
pub use explore::ExploreBudget;
pub use finding::{FailureSize, SavedFinding};
pub use generate::{GeneratedVariable, RequestVariables, VariableValues};
pub use length::PhaseLength;
pub use link::LinkBaseline;
pub use load::LoadChange;
pub use manifests::{HelmSettings, KubernetesManifests, PortForward, SystemManifests};
pub use phase::ScenarioPhase;
pub use program::ScenarioProgram;
pub use property::{DefaultProperties, PropertyCondition, PropertySchedule, ScenarioProperty};
pub use raw::schema;
pub use role::{RoleEvidence, RoleRule, ScenarioRole};
pub use selection::ComposeSelection;
pub use settings::{CpuSettings, ToleranceSettings};
pub use squall_check::verdict::{ExitRule, Recovery};
pub use squall_fault::{Fault, KubectlVerb, ProcessAction};
pub use squall_yaml::Located;
pub use start_time::StartTime;
pub use step::{
    AppliedDocuments, CallMessage, CallPattern, DocumentSource, DriverMode, EVENT_CALL,
    EVENT_CONTAINER, EVENT_PEER, ExecStep, Failpoint, FailpointEvent, FaultTargets, HealScope,
    KubectlCommand, LinkEnd, Links, REPEATED_SUCCESSES_MAX, REPEATED_TIMEOUT, ScenarioStep,
    StepAction, SyscallPattern, WORKLOAD_TIMEOUT,
};
pub use system::{
    DEFAULT_STARTUP_TIMEOUT, DeclaredComputation, ServiceCommand, StartMode, SystemSpec,
};
pub use test_template::{AntithesisSettings, TestCommand, TestCommandKind};
pub use values::{parse_command, texts};
pub use workload::GeneratedWorkload;

#[derive(Clone, Debug, PartialEq)]
pub struct Scenario {
    /// Path of the scenario file, as shown in diagnostics.
    pub file: Arc<str>,
    pub name: String,
    pub description: Option<String>,
    pub system: SystemSpec,
    /// Seed of the run, unless `--seed` overrides it.
    pub seed: Option<u64>,
    /// Expected verdict of the run (`expected.verdict`).
    pub verdict: Verdict,
    /// Names of exactly the checks that are expected to fail (`expected.failures`), formatted as in
    /// run summaries. Empty if unspecified.
    pub expected_failures: Vec<Located<String>>,
    /// A known failure that a sweep tolerates in a fraction of its seeds.
    pub allow_failure: Option<KnownFailure>,
    /// Set in the file of a finding.
    pub finding: Option<SavedFinding>,
    /// Whether the run can pass although a step matches nothing. Set for generated faults.
    pub allow_ineffective_faults: bool,
    /// Whether the user named manifests instead of a scenario. A file cannot set this.
    pub is_starter: bool,
    /// A version that is planned as the first of [`ScenarioPlan::versions`](crate::ScenarioPlan::versions), although
    /// no step needs to deploy it. A file cannot set this.
    pub next_version: Option<String>,
    /// Whether a library test checks the record after the run. A file cannot set this.
    pub has_library_checks: bool,
    /// Properties of every link in the absence of faults.
    pub network: Link,
    /// Per-link overrides of `network`. If several entries match a link, the last one wins.
    pub links: Vec<LinkBaseline>,
    /// CPU model of the containers.
    pub cpu: CpuSettings,
    /// Allowed difference between simulated and real metrics in `squall compare`.
    pub tolerance: ToleranceSettings,
    pub clients: Vec<ScenarioClient>,
    /// Operations that the runner generates during all phases.
    pub generated_workload: Option<GeneratedWorkload>,
    /// Named roles, each resolved to a container when a step runs.
    pub roles: Vec<ScenarioRole>,
    /// It may be empty only with `default_experiments`.
    pub phases: Vec<ScenarioPhase>,
    pub default_experiments: Option<DefaultExperiments>,
    /// A file cannot set this. [`Self::groups`] returns those that still apply.
    pub experiment_groups: Vec<ExperimentGroup>,
    /// Invariants that are checked over the whole run.
    pub invariants: Vec<Invariant>,
    pub properties: Vec<ScenarioProperty>,
    pub default_properties: DefaultProperties,
    /// `None` if the system need not recover.
    pub recovery: Option<Recovery>,
    /// Patterns of containers, each with whether it is meant to exit.
    pub exits: Vec<(Located<String>, ExitRule)>,
    /// The services that the negative control stops. `None` selects the default.
    pub negative_control: Option<Vec<Located<String>>>,
    /// Set if this is the control of another scenario. A file cannot set this.
    pub control: Option<Control>,
    /// What the clients of a generated scenario omit of the examples. A file cannot set this.
    pub unchecked_requests: Vec<squall_record::UncheckedRequest>,
    /// A test template that is declared in the file.
    pub commands: Vec<TestCommand>,
    pub antithesis: AntithesisSettings,
    /// The variables that planning substitutes for `${NAME}` in commands.
    pub secrets: Vec<Located<String>>,
    /// Values for the variables that the project does not define, such as the credentials of
    /// `--request`. Planning adds those of `secrets`. A file cannot set this.
    pub supplied: client::ClientEnvironment,
}

/// The variables that replace the passwords of commands in a saved scenario. A number may follow.
pub(crate) const SETUP_PASSWORD: &str = "SETUP_PASSWORD";
pub(crate) const TEST_PASSWORD: &str = "TEST_PASSWORD";
pub(crate) const COMMAND_PASSWORD: &str = "COMMAND_PASSWORD";

/// The first key of every scenario file.
pub const FIRST_KEY: &str = "scenario";

/// Returns true if `text` is a scenario, which may be invalid: its first key is `scenario`, it also has `system`, or
/// its `system` names manifests.
pub fn is_scenario(text: &str) -> bool {
    let text = text.strip_prefix('\u{feff}').unwrap_or(text);
    let has_system = |root: YamlNode| {
        let Some(system) = root.get("system") else { return false };
        let paths = system.get("compose").or(system.get("kubernetes"));
        root.get(FIRST_KEY).is_some()
            || paths.is_some_and(|it| !matches!(it.value, YamlValue::Map(_)))
    };
    has_first_key(text) || (text.contains("system") && parse("", text).is_ok_and(has_system))
}

fn has_first_key(text: &str) -> bool {
    text.lines()
        .map(str::trim_end)
        .find(|line| !line.is_empty() && !line.starts_with('#') && *line != "---")
        .and_then(|line| line.strip_prefix(FIRST_KEY))
        .is_some_and(|rest| rest.trim_start().starts_with(':'))
}

/// The name, description and variants of a scenario.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Title {
    pub name: String,
    pub description: Option<String>,
    /// Variant names, in file order.
    pub variants: Vec<String>,
    /// Whether the scenario without a variant lists `expected.failures`.
    pub base_expects_failure: bool,
    /// Whether one of the variants does.
    pub variant_expects_failure: bool,
}

/// Reads the [`Title`] of a scenario file without validating the rest.
pub fn title(file: &Arc<str>, text: &str) -> Result<Title, Diagnostics> {
    let root = parse(file, text)?;
    let text_of = |key: &str| Some(root.get(key)?.text()?.trim().to_owned());
    let expects_failure = |node: &squall_yaml::YamlNode| {
        let failures = node.get("expected").and_then(|it| it.get("failures"));
        failures.is_some_and(|it| it.value != squall_yaml::YamlValue::List(Vec::new()))
    };

    Ok(Title {
        name: text_of(FIRST_KEY).unwrap_or_default(),
        description: text_of("description").filter(|text| !text.is_empty()),
        variants: variant::names(&root),
        base_expects_failure: expects_failure(&root),
        variant_expects_failure: variant::overlays(&root).any(expects_failure),
    })
}

/// Reads the file that the user named. A path that represents a directory of manifests has no
/// relevant text, so it reads as the start of a manifest.
fn read_named_input(path: &Path) -> std::io::Result<String> {
    if squall_kubernetes::represents_directory(path) {
        return Ok("apiVersion: v1\n".to_owned());
    }
    squall_container::limits::read_named_file(path)
}

impl Scenario {
    /// Creates a scenario with the default settings, and without phases.
    pub fn new(file: Arc<str>, name: &str, manifests: SystemManifests) -> Self {
        Self {
            file,
            name: name.to_owned(),
            description: None,
            system: SystemSpec::new(manifests),
            seed: None,
            verdict: Verdict::Passed,
            expected_failures: Vec::new(),
            allow_failure: None,
            finding: None,
            allow_ineffective_faults: false,
            is_starter: false,
            next_version: None,
            has_library_checks: false,
            network: link::network(),
            links: Vec::new(),
            cpu: CpuSettings::default(),
            tolerance: ToleranceSettings::default(),
            clients: Vec::new(),
            generated_workload: None,
            roles: Vec::new(),
            phases: Vec::new(),
            default_experiments: None,
            experiment_groups: Vec::new(),
            invariants: Vec::new(),
            properties: Vec::new(),
            default_properties: DefaultProperties::default(),
            recovery: Some(Recovery::default()),
            exits: Vec::new(),
            negative_control: None,
            control: None,
            unchecked_requests: Vec::new(),
            commands: Vec::new(),
            antithesis: AntithesisSettings::default(),
            secrets: Vec::new(),
            supplied: client::ClientEnvironment::default(),
        }
    }

    /// Returns the maximum duration of each phase. For a phase that ends after N requests, assumes
    /// that every request times out.
    pub fn max_phase_durations(&self) -> Vec<Duration> {
        length::max_durations(&self.clients, &self.phases)
    }

    /// Returns true if every phase has a fixed duration.
    pub fn has_fixed_duration(&self) -> bool {
        self.phases.iter().all(|phase| phase.length.fixed().is_some())
    }

    /// Returns the steps of all phases, in file order.
    pub fn steps(&self) -> impl Iterator<Item = &ScenarioStep> {
        self.phases.iter().flat_map(|phase| &phase.steps)
    }

    /// Removes the steps that inject or heal faults, and the budgets for generated ones.
    pub fn remove_faults(&mut self) {
        for phase in &mut self.phases {
            phase.steps.retain(|step| match &step.action {
                StepAction::Exec(exec) => exec.affects.is_none(),
                StepAction::Load(_) => true,
                StepAction::Fault(..) | StepAction::Chaos(_) | StepAction::Heal(_) => false,
            });
            phase.explore = None;
        }
    }

    /// Returns true if a run tracks unsynced data, which a power loss requires.
    pub fn may_lose_power(&self) -> bool {
        let mut faults = self.steps().filter_map(|step| step.action.fault());
        self.system.tracks_writes || faults.any(|it| matches!(it, Fault::PowerOff | Fault::PowerOn))
    }

    /// Returns the commands that properties run.
    pub fn property_commands(&self) -> impl Iterator<Item = &ExecStep> {
        self.properties.iter().filter_map(|property| match &property.condition {
            PropertyCondition::Command { exec, .. } => Some(exec),
            PropertyCondition::Log { .. } => None,
        })
    }

    /// Returns the workloads and the commands of the `exec` steps, in file order.
    pub fn exec_commands(&self) -> impl Iterator<Item = &ExecStep> {
        self.phases.iter().flat_map(ScenarioPhase::commands).chain(self.default_workload())
    }

    /// Returns the words of every command, each with the name for a variable that replaces its password.
    pub(crate) fn commands_mut(&mut self) -> Vec<(&'static str, &mut Vec<String>)> {
        let setup = self.system.setup.iter_mut().map(|it| (SETUP_PASSWORD, &mut it.command));
        let mut all = Vec::from_iter(setup);
        let mut others = Vec::from_iter(self.commands.iter_mut().map(|it| &mut it.command));
        others.extend(self.generated_workload.iter_mut().map(|it| &mut it.client));
        for property in &mut self.properties {
            if let PropertyCondition::Command { exec, .. } = &mut property.condition {
                others.push(&mut exec.command);
            }
        }
        for phase in &mut self.phases {
            if let PhaseLength::Workload(exec) = &mut phase.length {
                all.push((TEST_PASSWORD, &mut exec.command));
            }
            for step in &mut phase.steps {
                if let StepAction::Exec(exec) = &mut step.action {
                    others.extend([&mut exec.command, &mut exec.undo]);
                }
            }
            for fault in phase.explore.iter_mut().flat_map(|budget| &mut budget.faults) {
                if let explore::ExploreFault::Command(fault) = fault {
                    others.extend([&mut fault.run, &mut fault.undo]);
                }
            }
        }
        let default = self.default_experiments.iter_mut().flat_map(|it| &mut it.workload);
        all.extend(default.map(|exec| (TEST_PASSWORD, &mut exec.command)));
        all.extend(others.into_iter().map(|words| (COMMAND_PASSWORD, words)));
        all
    }

    /// Returns the workloads of the phases, and then the top-level workload and the repeated commands.
    pub fn workloads(&self) -> impl Iterator<Item = &ExecStep> {
        let phases = self.phases.iter().filter_map(|phase| phase.length.workload());
        let steps = self.phases.iter().flat_map(ScenarioPhase::commands);
        let steps = steps.filter(|exec| exec.is_top_level_workload() || exec.every.is_some());
        phases.chain(steps).chain(self.default_workload())
    }

    /// Returns true if the scenario has a workload of any kind.
    pub fn has_workload(&self) -> bool {
        self.workloads().next().is_some() || self.generated_workload.is_some()
    }

    /// Returns the `explore` budgets of the phases.
    pub fn budgets(&self) -> impl Iterator<Item = &ExploreBudget> {
        self.phases.iter().filter_map(|phase| phase.explore.as_ref())
    }

    /// Returns true if containers get the library, files and variables of the Antithesis SDKs.
    pub fn provides_sdk(&self) -> bool {
        self.antithesis.sdk.unwrap_or_else(|| {
            self.has_workload()
                || self.exec_commands().any(|exec| exec.driver.is_some())
                || !self.properties.is_empty()
                || !self.commands.is_empty()
                || self.clients.is_empty() && self.invariants.iter().any(Invariant::checks_history)
                || self.antithesis.wait_for_setup == Some(true)
        })
    }

    /// Creates an error or a warning at a line of the scenario file, or for the whole file with 0.
    pub fn diagnostic(&self, line: u32, message: impl Into<String>) -> Diagnostic {
        Diagnostic::at(Origin::new(self.file.clone(), line), message)
    }

    /// Reads the scenario file at `path` and applies `variant`, if any. If `path` is a Compose file
    /// or a manifest, generates a scenario that only starts it.
    pub fn open_as(
        path: &Path,
        variant: Option<&str>,
        invariants: &InvariantRegistry,
    ) -> Result<Self, Diagnostics> {
        let source = crate::ProjectPermissions::default().source_for_file(path);
        Self::open_from(&source, path, variant, &ComposeSelection::default(), invariants)
    }

    /// Like [`Self::open_as`], for the project that `source` is confined to.
    pub(crate) fn open_from(
        source: &FileSource,
        path: &Path,
        variant: Option<&str>,
        selection: &ComposeSelection,
        invariants: &InvariantRegistry,
    ) -> Result<Self, Diagnostics> {
        let shown: Arc<str> = path.display().to_string().into();
        source
            .check_named(path)
            .map_err(|error| Diagnostic::at(Origin::new(shown.clone(), 0), error))?;
        let text = read_named_input(path).map_err(|error| {
            let message = format!("cannot read the scenario: {error}");
            Diagnostic::at(Origin::new(shown.clone(), 0), message)
                .help("name a scenario, or the directory of a Compose file or Kubernetes manifests")
        })?;
        let options = selection.options(path, source)?;
        starter::read(&options, path, &text, variant)
            .unwrap_or_else(|| Self::read_as(shown, &text, variant, invariants).map_err(hints::add))
            .and_then(|scenario| selection.apply(scenario, path, source))
            .map_err(|errors| crate::Secrets::of_file(path, source).masked_errors(errors))
    }

    /// Parses the text of a scenario file. Reports all errors, not only the first. Accepts only
    /// the generic invariants.
    pub fn read(file: Arc<str>, text: &str) -> Result<Self, Diagnostics> {
        Self::read_as(file, text, None, &InvariantRegistry::default())
    }

    /// Parses the text of a scenario file and applies `variant`, if any. The variant name is
    /// appended to the scenario name: `store-killed (kvstore)`.
    pub fn read_as(
        file: Arc<str>,
        text: &str,
        variant: Option<&str>,
        invariants: &InvariantRegistry,
    ) -> Result<Self, Diagnostics> {
        let mut root = parse(&file, text)?;
        squall_stored::migrate_finding(&mut root, text).map_err(|error| {
            let origin = Origin::new(file.clone(), root.get("finding").map_or(0, |it| it.line));
            Diagnostic::at(origin, format!("cannot read the finding: {error}"))
                .help(error.help().unwrap_or_default())
        })?;
        let mut problems = FileProblems::new(file.clone());
        variant::apply(&mut root, variant, &mut problems);
        if let YamlValue::Map(entries) = &root.value
            && let Some((key, _)) = entries.first()
            && key.text != FIRST_KEY
        {
            let message =
                format!("a scenario file must begin with `{FIRST_KEY}:`, found `{}:`", key.text);
            problems.add_with_help(key.line, message, format!("begin it with `{FIRST_KEY}: NAME`"));
        }
        let invariants = invariants.parse(&root, &mut problems);
        let form = problems.read(&root).filter(|_| problems.is_empty());
        let mut scenario = form.and_then(|form| raw::read(form, invariants, file, &mut problems));
        if let (Some(scenario), Some(variant)) = (&mut scenario, variant) {
            scenario.name = format!("{} ({variant})", scenario.name);
        }
        problems.finish(scenario)
    }
}
