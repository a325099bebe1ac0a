//! The top-level type of a scenario file. The JSON schema is generated from it.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use squall_check::{Invariant, InvariantRegistry, ScenarioInfo, requirements};
use squall_fault::link::Link;
use squall_host::Diagnostics;
use squall_record::Verdict;
use squall_yaml::{
    Either, FileProblems, Located, MergedFields, OrderedMap, SingleOrMany, YamlNode,
};

use super::allow_failure::{self, KnownFailure};
use super::client::{self, ScenarioClient};
use super::default_experiments::{self, RawExperiments, RawRequests};
use super::explore::ExploreBudget;
use super::link::{self, LinkBaseline, RawLink};
use super::phase::{self, ScenarioPhase};
use super::property::{self, DefaultProperties, RawProperty};
use super::step::exec::RawWorkload;
use super::step::links::RawLinkEnds;
use super::test_template::{AntithesisSettings, RawTestCommand};
use super::values::{changes, is_default, non_default};
use super::workload::{BALANCES, Function, Generator};
use super::{
    CpuSettings, ExitRule, GeneratedWorkload, Recovery, SavedFinding, Scenario, StepAction,
    ToleranceSettings, program, role, system,
};

/// A scenario: a system under test, its clients, and the faults to inject in each phase.
#[derive(Deserialize, Serialize, JsonSchema)]
#[schemars(rename = "Scenario")]
pub(super) struct RawScenario {
    /// Name of the scenario. Must be the first key in the file.
    scenario: String,
    /// Free-form description of the failure and the expected behaviour. Default: none.
    description: Option<String>,
    /// Seed for all random choices in the run. `--seed` overrides it.
    seed: Option<u64>,
    /// The expected result of the run with `seed`, or of every run if `seed` is not set. Default:
    /// the run passes.
    expected: Option<ExpectedResult>,
    /// A known failure that occurs with some seeds and does not fail a sweep. Default: none.
    allow_failure: Option<Located<KnownFailure>>,
    /// The failure that this file reproduces. Squall writes this key. Default: none.
    finding: Option<SavedFinding>,
    /// In a saved finding, why the failure is tolerated. After the same faults, it then does not fail the
    /// runs of `finding.source`. Default: not accepted.
    accepted: Option<Located<String>>,
    /// Allows the run to pass if a step matches nothing, such as a target that is not running or a
    /// failpoint that never fires. `--explore` sets this. Default: `false`, so such a run is
    /// inconclusive.
    #[serde(default, skip_serializing_if = "is_default")]
    allow_ineffective_faults: bool,
    /// The system under test.
    system: Located<system::RawSystem>,
    /// Named variants of this scenario, selected with `--variant`. Each is merged over the file:
    /// mappings by key, phases and clients if keyed by name. Other values are replaced. Default:
    /// none.
    #[serde(default, skip_serializing_if = "is_default")]
    variants: OrderedMap<String, OrderedMap<String, YamlNode>>,
    /// Properties of every network link in the absence of faults. Default: 200us latency and no
    /// loss.
    #[serde(default, skip_serializing_if = "is_default")]
    network: Located<RawLink>,
    /// Overrides of `network` for specific links. Omitted keys have their value from `network`. If
    /// several entries match a link, the last one wins. Default: none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    links: Vec<Located<MergedFields<RawLinkEnds, RawLink>>>,
    /// CPU model of each container. Default: 2 cores and 10us per task poll.
    #[serde(default, skip_serializing_if = "is_default")]
    cpu: CpuSettings,
    /// Allowed difference between simulated and real metrics in `squall compare`. Default: 15% or
    /// 100ms, whichever is larger.
    #[serde(default, skip_serializing_if = "is_default")]
    tolerance: ToleranceSettings,
    /// Examples from which the default experiments derive writes, as for `--request`: curl commands,
    /// files, URLs or `SERVICE: COMMAND`. Paths are relative to the scenario file. Default: none.
    requests: Option<RawRequests>,
    /// `default` adds the experiments of `squall run .` after the phases. They use the `clients`, the
    /// `workload` and the `requests`, or else the requests that Squall finds. Default: none.
    experiments: Option<Located<RawExperiments>>,
    /// HTTP clients that send requests to the system. Default: none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    clients: Vec<client::RawClient>,
    /// A command whose exit status is a property. Without `phases`, the scenario has one phase that
    /// ends with it and in which `--explore` injects faults. With `phases`, it starts with the first
    /// one. With `experiments`, each experiment repeats it. With `generate`, operations that a client performs during all phases, by default one of
    /// 20s. Default: none.
    workload: Option<Either<RawWorkload, GeneratedWorkload>>,
    /// A test template: commands that the seed schedules by their type. Default: none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    commands: Vec<RawTestCommand>,
    /// Settings for Antithesis SDKs and for test templates in images. Default: detected.
    #[serde(default, skip_serializing_if = "is_default")]
    antithesis: AntithesisSettings,
    /// Named roles, such as the current leader. Steps can target a role, which resolves to a
    /// container or pod when the step runs. Default: none.
    roles: Option<role::RawRoles>,
    /// The phases of the scenario, in order. Default: 10s without faults, 60s in which `--explore`
    /// injects faults, and 30s of recovery; with `experiments`, none.
    phases: Option<Located<Vec<Located<phase::RawPhase>>>>,
    /// The faults that `--explore` may generate in a scenario without `phases`, with the keys of
    /// `phases[].explore`. Default: `{}`.
    #[serde(serialize_with = "changes")]
    explore: Option<Located<ExploreBudget>>,
    /// Invariants that are checked over the whole run. Default: none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    invariants: Vec<YamlNode>, // parsed by an `InvariantRegistry`
    /// Named checks on log lines and on the results of commands. Default: none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    properties: Vec<Located<RawProperty>>,
    /// Configures or turns off the properties that every run checks. Default: all are on.
    #[serde(serialize_with = "changes")]
    default_properties: Option<Located<DefaultProperties>>,
    /// The quiet period that must follow healing, or `false` for none, unless a property needs one.
    /// Default: at least 30s that begin within 120s.
    recovery: Option<Located<Either<bool, Recovery>>>,
    /// Whether services or containers are meant to exit: `{SERVICE: never}` or `{SERVICE: allowed}`.
    /// Names may contain `*`. Default: an exit with an error fails the run if it also occurs without
    /// faults, or prevents recovery.
    #[serde(default, skip_serializing_if = "is_default")]
    exits: OrderedMap<Located<String>, ExitRule>,
    /// The services without which the checks must not pass, or the run is inconclusive. `[]` turns
    /// this off. Default: if the scenario has commands but no clients or invariants, the services in
    /// which no command runs; otherwise none.
    negative_control: Option<SingleOrMany<Located<String>>>,
    /// The variables whose values replace `${NAME}` in commands, before a shell reads them. They have
    /// the same sources as those of clients, and are masked. Default: none.
    secrets: Option<SingleOrMany<Located<String>>>,
}

/// The expected result of a run.
#[derive(Default, Deserialize, Serialize, JsonSchema)]
#[serde(default)]
struct ExpectedResult {
    /// The expected verdict. Default: `failed` if `failures` lists a check, otherwise `passed`.
    #[schemars(with = "Option<VerdictSchema>")]
    verdict: Option<Verdict>,
    /// Exactly the checks that are expected to fail: invariant names, phase expectations written as
    /// `success in "PHASE"`, or signatures. Implies `verdict: failed`. Default: any checks may cause
    /// the failure.
    failures: Option<Located<CheckNames>>,
}

/// The verdict of a run.
#[derive(JsonSchema)]
#[serde(rename_all = "lowercase")]
#[expect(dead_code, reason = "only used to generate the schema of `Verdict`")]
enum VerdictSchema {
    Passed,
    Failed,
    Inconclusive,
}

/// Names of checks. In a variant, an empty list clears the base scenario's list.
type CheckNames = SingleOrMany<Located<String>>;

/// Returns the JSON schema of a scenario file. `settings` maps each program name to the schema of
/// its settings.
pub fn schema(
    settings: &BTreeMap<&str, serde_json::Value>,
    invariants: &InvariantRegistry,
) -> serde_json::Value {
    let mut schema = squall_yaml::schema::<RawScenario>();
    invariants.add_to_schema(&mut schema);
    program::add_settings(&mut schema, settings);
    schema
}

/// Converts a deserialized file to a [`Scenario`] and validates references between its parts.
pub(super) fn read(
    form: RawScenario,
    parsed_invariants: Vec<Located<Invariant>>,
    file: Arc<str>,
    problems: &mut FileProblems,
) -> Option<Scenario> {
    let expected = form.expected.unwrap_or_default();
    let failures = expected.failures.unwrap_or_default();
    check_expected(expected.verdict, &failures, problems);
    let allow_failure = form.allow_failure.and_then(|known| allow_failure::read(known, problems));

    let system = system::read(form.system, problems);
    let network = form.network.value.apply_to(link::network());
    let network = problems.check(form.network.line, network)?;
    let links = read_links(form.links, network, problems);
    let clients = client::read_all(form.clients, problems);
    let roles = form.roles.map(|roles| role::read_all(roles, problems));
    // Stop here, or each reference to an invalid client would be reported again.
    if !problems.is_empty() {
        return None;
    }

    let mut default = default_experiments::read(form.experiments, form.requests, problems);
    if let Some(explore) = &form.explore
        && (form.phases.is_some() || default.is_some())
    {
        let message =
            "a top-level `explore` applies only to a scenario without `phases` and `experiments`";
        problems.add_with_help(explore.line, message, "move it to the phase that has the faults");
    }
    let (workload, generated_workload) = match form.workload {
        Some(Either::Left(command)) => (Some(command), None),
        Some(Either::Right(generated)) => (None, Some(generated)),
        None => (None, None),
    };
    if let Some(workload) = &generated_workload {
        check_generated_workload(workload, problems);
    }
    let phases = if let Some(default) = &mut default {
        default.workload = workload.map(Into::into);
        form.phases.map(|it| phase::read_all(it, &clients, problems)).unwrap_or_default()
    } else {
        let has_generator = generated_workload.is_some();
        read_phases(form.phases, workload, has_generator, form.explore, &clients, problems)
    };

    let mut scenario = Scenario {
        name: form.scenario.trim().to_owned(),
        description: form
            .description
            .map(|text| text.trim().to_owned())
            .filter(|text| !text.is_empty()),
        system: system?,
        seed: form.seed,
        verdict: if failures.0.is_empty() {
            expected.verdict.unwrap_or(Verdict::Passed)
        } else {
            Verdict::Failed
        },
        expected_failures: failures.value.0,
        allow_failure,
        finding: super::finding::read(form.finding, form.accepted, problems),
        allow_ineffective_faults: form.allow_ineffective_faults,
        is_starter: false,
        next_version: None,
        has_library_checks: false,
        network,
        links,
        cpu: form.cpu,
        tolerance: form.tolerance,
        clients,
        generated_workload,
        roles: roles.unwrap_or_default(),
        phases,
        default_experiments: default,
        experiment_groups: Vec::new(),
        invariants: Vec::new(),
        properties: property::read_all(form.properties, problems),
        default_properties: form.default_properties.unwrap_or_default().value,
        recovery: form.recovery.map_or(Some(Recovery::default()), |it| recovery(it, problems)),
        exits: form.exits.0,
        negative_control: form.negative_control.map(|services| services.0),
        control: None,
        unchecked_requests: Vec::new(),
        commands: form.commands.into_iter().map(Into::into).collect(),
        antithesis: form.antithesis,
        secrets: form.secrets.map(|names| names.0).unwrap_or_default(),
        supplied: Default::default(),
        file,
    };
    scenario.invariants = invariants(parsed_invariants, &scenario, problems);
    default_experiments::check(&scenario, problems);
    read_chaos_documents(&mut scenario.phases, problems);
    Some(scenario)
}

/// Reports an expected verdict that conflicts with the expected failures.
fn check_expected(
    verdict: Option<Verdict>,
    failures: &Located<CheckNames>,
    problems: &mut FileProblems,
) {
    if let Some(verdict) = verdict.filter(|verdict| *verdict != Verdict::Failed)
        && !failures.0.is_empty()
    {
        let message = format!("`expected.failures` conflicts with `verdict: {}`", verdict.as_str());
        let help = "`failures` implies `verdict: failed`; remove one of the two keys";
        problems.add_with_help(failures.line, message, help);
    }
}

/// Applies each entry of `links` to the properties of `network`.
fn read_links(
    forms: Vec<Located<MergedFields<RawLinkEnds, RawLink>>>,
    network: Link,
    problems: &mut FileProblems,
) -> Vec<LinkBaseline> {
    let links = forms.into_iter().filter_map(|Located { line, value }| {
        let links = problems.check(line, value.common.try_into())?;
        let link = problems.check(line, value.own.apply_to(network))?;
        Some(LinkBaseline { line, links, link })
    });
    links.collect()
}

fn check_generated_workload(workload: &GeneratedWorkload, problems: &mut FileProblems) {
    if workload.timeout() == Some(Duration::ZERO) {
        let message = "the `timeout` of a workload must be greater than 0";
        problems.add_with_help(workload.service.line, message, "write for example `timeout: 5s`");
    }
    if let Some(name) = workload.maintenance.iter().find(|it| Function::from_name(it).is_some()) {
        let message = format!("`{name}` in `maintenance` is a function of the protocol");
        problems.add_with_help(workload.service.line, message, "give your function another name");
    }
}

/// Reads `phases`, or creates the default ones. The first phase starts the `workload` command.
fn read_phases(
    forms: Option<Located<Vec<Located<phase::RawPhase>>>>,
    workload: Option<RawWorkload>,
    has_generated_workload: bool,
    explore: Option<Located<ExploreBudget>>,
    clients: &[ScenarioClient],
    problems: &mut FileProblems,
) -> Vec<ScenarioPhase> {
    let (phases, workload) = match forms {
        Some(phases) => (phases, workload),
        None => (phase::default_phases(workload, has_generated_workload, explore), None),
    };
    let mut phases = phase::read_all(phases, clients, problems);
    if let (Some(first), Some(workload)) = (phases.first_mut(), workload) {
        first.steps.insert(0, phase::workload_step(workload.into()));
    }
    phases
}

fn read_chaos_documents(phases: &mut [ScenarioPhase], problems: &mut FileProblems) {
    for step in phases.iter_mut().flat_map(|phase| &mut phase.steps) {
        if let StepAction::Chaos(applied) = &mut step.action {
            applied.read(problems);
        }
    }
}

fn recovery(raw: Located<Either<bool, Recovery>>, problems: &mut FileProblems) -> Option<Recovery> {
    let recovery = match raw.value {
        Either::Left(is_enabled) => is_enabled.then(Recovery::default)?,
        Either::Right(recovery) => recovery,
    };
    if let Err(message) = recovery.validate() {
        problems.add_with_help(raw.line, message, "`recovery: false` turns the check off");
    }
    Some(recovery)
}

impl Scenario {
    /// Validates and completes invariants that were added in code, as if a file listed them.
    pub fn bind_invariants(&mut self) -> Result<(), Diagnostics> {
        let mut problems = FileProblems::new(self.file.clone());
        let line = self.system.manifests.line();
        let all = Vec::from_iter(self.invariants.drain(..).map(|value| Located { line, value }));
        self.invariants = invariants(all, self, &mut problems);
        problems.finish(Some(()))
    }
}

/// Binds each invariant to the scenario's clients and phases, and reports references to clients or
/// phases that do not exist. Adds the checker of a generated workload, unless it is listed.
fn invariants(
    mut all: Vec<Located<Invariant>>,
    scenario: &Scenario,
    problems: &mut FileProblems,
) -> Vec<Invariant> {
    let Scenario { clients, phases, .. } = scenario;
    let workload = scenario.generated_workload.as_ref();
    let has_experiments =
        scenario.default_experiments.is_some() || phases.iter().any(|phase| phase.is_experiment);
    let checker = workload.map(|workload| workload.generate.checker());
    all.extend(checker.filter(|it| all.iter().all(|one| one.name() != it.name())).map(Into::into));
    let clients = clients.iter().map(|client| requirements::Client {
        name: &client.name.value,
        names_backend: client.backend.is_some(),
        reads_number: client.value.is_some(),
        keeps_bodies: client.keep_body,
    });
    let info = ScenarioInfo {
        clients: clients.collect(),
        phases: phases.iter().map(|phase| &*phase.name.value).collect(),
        generated_workload: workload.map(|workload| requirements::WorkloadInfo {
            bank_total: (workload.generate == Generator::Bank).then(|| BALANCES.iter().sum()),
        }),
    };
    let bound = all.into_iter().map(|Located { line, mut value }| {
        value.bind(line, &info, problems);
        if value.recovery_time().is_some() && has_experiments {
            let message = format!("`{}` would check only the last experiment", value.name());
            problems.add_with_help(line, message, "set `recovery.within`, or write `phase:`");
        }
        value
    });
    bound.collect()
}

pub(super) fn to_raw(scenario: &Scenario) -> RawScenario {
    let network = scenario.network;
    let links = scenario.links.iter().map(|baseline| MergedFields {
        common: RawLinkEnds::from(&baseline.links),
        own: RawLink::from_diff(&baseline.link, &network),
    });
    let clients = scenario.clients.iter();
    let invariants = scenario.invariants.iter();
    let phases = scenario.phases.iter();
    let phases: Vec<_> = phases.map(|one| phase::to_raw(one, &scenario.clients).into()).collect();

    let failures = (!scenario.expected_failures.is_empty())
        .then(|| SingleOrMany(scenario.expected_failures.clone()));
    let expected = ExpectedResult {
        verdict: non_default(Verdict::Passed, scenario.verdict, |is| is)
            .filter(|_| failures.is_none()),
        failures: failures.map(Into::into),
    };
    let has_expected = expected.verdict.is_some() || expected.failures.is_some();

    let default = scenario.default_experiments.as_ref();
    let requests = default.map(|it| it.requests.clone()).filter(|it| !it.is_empty());
    let command = scenario.default_workload().cloned().map(|it| Either::Left(it.into()));

    RawScenario {
        scenario: scenario.name.clone(),
        description: scenario.description.clone(),
        seed: scenario.seed,
        expected: has_expected.then_some(expected),
        allow_failure: scenario.allow_failure.clone().map(Into::into),
        finding: scenario.finding.clone(),
        accepted: scenario.finding.as_ref().and_then(|it| it.accepted.clone()).map(Into::into),
        allow_ineffective_faults: scenario.allow_ineffective_faults,
        system: system::to_raw(&scenario.system).into(),
        variants: OrderedMap::default(),
        network: RawLink::from_diff(&network, &link::network()).into(),
        links: links.map(Into::into).collect(),
        cpu: scenario.cpu,
        tolerance: scenario.tolerance,
        clients: clients.map(client::to_raw).collect(),
        roles: (!scenario.roles.is_empty()).then(|| role::to_raw(&scenario.roles)),
        requests: requests.map(|it| SingleOrMany(it).into()),
        experiments: default.map(|_| RawExperiments::Default.into()),
        phases: (!phases.is_empty() || default.is_none()).then(|| phases.into()),
        explore: None,
        invariants: invariants.map(Invariant::to_yaml).collect(),
        workload: scenario.generated_workload.clone().map(Either::Right).or(command),
        commands: scenario.commands.iter().cloned().map(Into::into).collect(),
        antithesis: scenario.antithesis.clone(),
        properties: scenario.properties.iter().map(property::to_raw).collect(),
        recovery: non_default(Some(Recovery::default()), scenario.recovery, |recovery| {
            recovery.map_or(Either::Left(false), Either::Right).into()
        }),
        exits: OrderedMap(scenario.exits.clone()),
        negative_control: scenario.negative_control.clone().map(SingleOrMany),
        secrets: (!scenario.secrets.is_empty()).then(|| SingleOrMany(scenario.secrets.clone())),
        default_properties: non_default(
            Default::default(),
            scenario.default_properties.clone(),
            Into::into,
        ),
    }
}
