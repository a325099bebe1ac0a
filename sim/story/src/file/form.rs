//! A scenario file as it stands: the type of the whole, from which its schema is made.

use std::collections::BTreeMap;
use std::sync::Arc;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use squall_check::{Invariant, Story, story};
use squall_record::Verdict;
use squall_yaml::{FileProblems, Located, MergedFields, OrderedMap, SingleOrMany, YamlNode};

use super::client::{self, ScenarioClient};
use super::link::{self, LinkBaseline, LinkForm};
use super::may_fail::{self, KnownFailure};
use super::phase::{self, ScenarioPhase};
use super::step::links::LinkEndsForm;
use super::values::{unless, usual};
use super::{CpuSettings, Scenario, ToleranceSettings, program, role, system};

/// A scenario: a system, who uses it, and what goes wrong in which phase.
#[derive(Deserialize, Serialize, JsonSchema)]
#[schemars(rename = "Scenario")]
pub(super) struct Form {
    /// Its name; the first key, always.
    scenario: String,
    /// The failure, and what must happen.
    about: Option<String>,
    /// Decides what the file leaves open, unless `--seed` says another.
    seed: Option<u64>,
    /// How it ends with that seed; `passed` unless said otherwise.
    #[schemars(with = "Option<End>")]
    verdict: Option<Verdict>,
    /// What does not hold then, and nothing else: invariants, and expectations of a phase as in `success in "NAME"`.
    /// Implies `verdict: failed`.
    fails: Option<Located<Fails>>,
    /// A failure that comes by chance, and does not fail a sweep.
    may_fail: Option<Located<KnownFailure>>,
    /// What is put under test.
    system: Located<system::SystemForm>,
    /// The same story with parts replaced, each a scenario of its own. Mappings are merged, phases and clients by their
    /// names; all else is replaced.
    #[serde(default, skip_serializing_if = "usual")]
    variants: OrderedMap<String, OrderedMap<String, YamlNode>>,
    /// Any link when nothing is wrong.
    #[serde(default, skip_serializing_if = "usual")]
    network: Located<LinkForm>,
    /// Links that are normally different.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    links: Vec<Located<MergedFields<LinkEndsForm, LinkForm>>>,
    /// The processor under each container.
    #[serde(default, skip_serializing_if = "usual")]
    cpu: CpuSettings,
    /// How far the simulation may be from the real stack in `squall compare`.
    #[serde(default, skip_serializing_if = "usual")]
    tolerance: ToleranceSettings,
    /// Who sends requests.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    clients: Vec<client::ClientForm>,
    /// Names for whoever is it when a step comes, of containers or pods.
    roles: Option<role::RolesForm>,
    /// The story; unless said otherwise, one in which `--explore` breaks anything.
    phases: Option<Located<Vec<phase::PhaseForm>>>,
    /// What must hold over the whole run.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    invariants: Vec<Located<Invariant>>,
}

/// How a run ends.
#[derive(JsonSchema)]
#[serde(rename_all = "lowercase")]
#[expect(dead_code, reason = "the schema of a `Verdict`")]
enum End {
    Passed,
    Failed,
    Unknown,
}

/// Names of judgements. An empty list takes back what the file says, for a variant.
type Fails = SingleOrMany<Located<String>>;

/// The JSON schema of a scenario file. `settings` has the schema of what a program can be told, by the program's name.
pub fn schema(settings: &BTreeMap<&str, serde_json::Value>) -> serde_json::Value {
    let mut schema = squall_yaml::schema::<Form>();
    program::add_settings(&mut schema, settings);
    schema
}

/// What a file says, checked as a whole.
pub(super) fn read(form: Form, file: Arc<str>, problems: &mut FileProblems) -> Option<Scenario> {
    let fails = form.fails.unwrap_or_default();
    if let Some(verdict) = form.verdict.filter(|verdict| *verdict != Verdict::Failed)
        && !fails.0.is_empty()
    {
        let message = format!("`fails` beside `verdict: {}`", verdict.as_str());
        let help = "what fails makes the verdict failed: leave one of them out";
        problems.complain(fails.line, message, help);
    }
    let may_fail = form.may_fail.and_then(|known| may_fail::read(known, problems));
    let system = system::read(form.system, problems);
    let network = form.network.value.over(link::network());
    let network = problems.check(form.network.line, network)?;
    let links = form.links.into_iter().filter_map(|Located { line, value }| {
        let links = problems.check(line, value.common.try_into())?;
        let link = problems.check(line, value.own.over(network))?;
        Some(LinkBaseline { line, links, link })
    });
    let links = links.collect();
    let clients = client::read_all(form.clients, problems);
    let roles = form.roles.map(|roles| role::read_all(roles, problems));
    // What is wrong with clients would be told again wherever they are spoken of.
    if !problems.is_empty() {
        return None;
    }
    let phases = form.phases.unwrap_or_else(phase::untold);
    let phases = phase::read_all(phases, &clients, problems);
    let invariants = invariants(form.invariants, &clients, &phases, problems);
    let mut scenario = Scenario {
        name: form.scenario.trim().to_owned(),
        about: form.about.map(|about| about.trim().to_owned()).filter(|about| !about.is_empty()),
        system: system?,
        seed: form.seed,
        verdict: if fails.0.is_empty() {
            form.verdict.unwrap_or(Verdict::Passed)
        } else {
            Verdict::Failed
        },
        fails: fails.value.0,
        may_fail,
        network,
        links,
        cpu: form.cpu,
        tolerance: form.tolerance,
        clients,
        roles: roles.unwrap_or_default(),
        phases,
        invariants,
        file,
    };
    documents(&mut scenario, problems);
    Some(scenario)
}

/// Invariants that suit the story: the clients and phases that they speak of exist.
fn invariants(
    all: Vec<Located<Invariant>>,
    clients: &[ScenarioClient],
    phases: &[ScenarioPhase],
    problems: &mut FileProblems,
) -> Vec<Invariant> {
    let clients = clients.iter().map(|client| story::Client {
        name: &client.name.value,
        names_backend: client.backend.is_some(),
        reads_number: client.value.is_some(),
        keeps_answers: client.keep_body,
    });
    let story = Story {
        clients: clients.collect(),
        phases: phases.iter().map(|phase| &*phase.name.value).collect(),
    };
    let fitted = all.into_iter().map(|Located { line, mut value }| {
        value.fit(line, &story, problems);
        value
    });
    fitted.collect()
}

/// Reads the documents that stand in steps.
fn documents(scenario: &mut Scenario, problems: &mut FileProblems) {
    let phases = scenario.phases.iter_mut();
    for step in phases.flat_map(|phase| &mut phase.steps) {
        if let super::StepAction::Chaos(applied) = &mut step.act {
            applied.read(problems);
        }
    }
}

pub(super) fn form(scenario: &Scenario) -> Form {
    let network = scenario.network;
    let links = scenario.links.iter().map(|normal| MergedFields {
        common: LinkEndsForm::from(&normal.links),
        own: LinkForm::of(&normal.link, &network),
    });
    let (clients, invariants) = (scenario.clients.iter(), scenario.invariants.iter());
    let phases = scenario.phases.iter();
    let phases: Vec<_> = phases.map(|one| phase::form(one, &scenario.clients)).collect();
    let fails = (!scenario.fails.is_empty()).then(|| SingleOrMany(scenario.fails.clone()));
    Form {
        scenario: scenario.name.clone(),
        about: scenario.about.clone(),
        seed: scenario.seed,
        verdict: unless(Verdict::Passed, scenario.verdict, |is| is).filter(|_| fails.is_none()),
        fails: fails.map(Into::into),
        may_fail: scenario.may_fail.clone().map(Into::into),
        system: system::form(&scenario.system).into(),
        variants: OrderedMap::default(),
        network: LinkForm::of(&network, &link::network()).into(),
        links: links.map(Into::into).collect(),
        cpu: scenario.cpu,
        tolerance: scenario.tolerance,
        clients: clients.map(client::form).collect(),
        roles: (!scenario.roles.is_empty()).then(|| role::form(&scenario.roles)),
        phases: Some(phases.into()),
        invariants: invariants.map(|one| one.clone().into()).collect(),
    }
}
