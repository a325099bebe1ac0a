//! `system`: what is put under test.

use std::collections::BTreeMap;
use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use squall_cluster::{APP, DOUBLE, REAL};
use squall_yaml::{FileProblems, MergedFields, YamlNode};

use super::Located;
use super::manifests::{self, SystemManifests};
use super::program::ScenarioProgram;
use super::values::{BoundedInteger, NamesForm, NonEmptyList, all, located, unless, usual};
use crate::units::Time;

#[derive(Clone, Debug, PartialEq)]
pub struct SystemSpec {
    pub manifests: SystemManifests,
    /// What is laid over the Compose files.
    pub over: Option<YamlNode>,
    /// Values for `${VAR}` in the Compose file.
    pub environment: BTreeMap<String, String>,
    /// Compose profiles that are switched on.
    pub profiles: Vec<String>,
    /// Which program plays an image or a service, beyond the well-known ones; under `*` all other images.
    pub programs: BTreeMap<String, ScenarioProgram>,
    /// Archives and folders with images, from the scenario's own folder. The local engine is asked for the others.
    pub images: Vec<Located<String>>,
    /// Whether it was up before.
    pub begin: SystemBeginning,
    /// How long the system may take until all of it has started.
    pub up_within: Duration,
    /// Services or workloads that are left out. Nobody waits for them; who needs their names cannot
    /// start.
    pub without: Vec<Located<String>>,
    /// How many containers of a service or pods of a workload there are, whatever the manifests say.
    pub scale: BTreeMap<String, Located<u32>>,
    /// The numbers of the switches between threads of real programs that take place, if not all do.
    pub switches: Option<Vec<u32>>,
}

/// What the containers of a system find when a run begins.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum SystemBeginning {
    /// Nothing: this is their first start.
    #[default]
    Cold,
    /// What they had written when they were up a day before, and then stopped.
    Warm,
}

/// How long `up` may take unless said otherwise.
pub const UP_WITHIN: Duration = Duration::from_secs(120);

/// What is put under test, as a file has it.
pub(super) type SystemForm = MergedFields<manifests::ManifestsForm, More>;

/// What is said beside the manifests.
#[derive(Default, Deserialize, Serialize, JsonSchema)]
#[serde(default)]
pub(super) struct More {
    /// What is different in the Compose files, written as in one: `{services: {api: {environment: {PORT: 80}}}}`.
    #[serde(rename = "override")]
    over: Option<YamlNode>,
    /// Values for `${VAR}` in the Compose file.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    environment: BTreeMap<String, String>,
    /// Compose profiles that are switched on.
    profiles: Option<NamesForm>,
    /// Which program plays an image or a service: `{IMAGE or SERVICE: PROGRAM}`, or with settings
    /// `{IMAGE: {PROGRAM: {KEY: VALUE}}}`. Under `*` is who plays all images that nobody else does.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    programs: BTreeMap<String, ScenarioProgram>,
    /// Images or services that are played by the real programs, from their image if it is on this machine:
    /// `[nginx, postgres]`.
    real: Option<NamesForm>,
    /// Images or services that are played by Squall's double of them, whatever images are on this machine.
    double: Option<NamesForm>,
    /// Images or services for which `app` stands in, whatever images are on this machine.
    app: Option<NamesForm>,
    /// Where images are taken from before the local engine is asked: archives of `docker save`, OCI image layouts.
    images: Option<NamesForm>,
    /// How many containers or pods there are, whatever the manifests say: `{SERVICE: 1}`.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    scale: BTreeMap<String, Located<BoundedInteger<1, { u32::MAX }>>>,
    /// Services of the manifests that are left out; nobody waits for them.
    without: Option<NamesForm>,
    /// At which places a thread of a real program loses the processor while it computes, by their numbers in the run; at all
    /// that the seed chooses unless said otherwise. `squall shrink` writes it. With `[]` no race is searched for, which is faster.
    switches: Option<Vec<u32>>,
    /// `warm` if the system was up the day before, so that databases have their tables, and runs begin faster; `cold`, which
    /// is usual, for a first start.
    #[serde(skip_serializing_if = "usual")]
    begin: SystemBeginning,
    /// How long the system may take to start; 120s unless said otherwise.
    up_within: Option<Time>,
}

pub(super) fn read(
    Located { line, value: form }: Located<SystemForm>,
    problems: &mut FileProblems,
) -> Option<SystemSpec> {
    let manifests = manifests::read(form.common, problems);
    let manifests = problems.check(line, manifests)?;
    let more = form.own;
    if let SystemManifests::Kubernetes(_) = manifests
        && (!more.environment.is_empty()
            || more.profiles.is_some()
            || more.over.is_some()
            || !usual(&more.begin))
    {
        let message =
            "`environment`, `profiles`, `override` and `begin` belong to a system of `compose`";
        problems.complain(line, message, "leave them out");
    }
    let scale = more.scale.into_iter().map(|(name, replicas)| {
        let (line, value) = (replicas.line, replicas.0);
        (name, Located { line, value })
    });
    let mut programs = more.programs;
    for (key, names, program) in
        [("real", more.real, REAL), ("double", more.double, DOUBLE), ("app", more.app, APP)]
    {
        for name in all(names) {
            let chosen = ScenarioProgram::named(name.line, program);
            if let Some(other) = programs.insert(name.value.clone(), chosen) {
                let message = format!(
                    "`{}` is in `{key}`, and `{}` plays it, too",
                    name.value, other.name.value
                );
                let help = format!("`{key}: [{}]` is enough: leave the other out", name.value);
                problems.complain(name.line, message, help);
            }
        }
    }
    Some(SystemSpec {
        manifests,
        over: more.over,
        environment: more.environment,
        profiles: more.profiles.map(NamesForm::texts).unwrap_or_default(),
        programs,
        images: all(more.images),
        begin: more.begin,
        up_within: more.up_within.map_or(UP_WITHIN, |time| time.0),
        without: all(more.without),
        switches: more.switches,
        scale: scale.collect(),
    })
}

pub(super) fn form(system: &SystemSpec) -> SystemForm {
    let scale = system.scale.iter();
    let scale = scale.map(|(name, replicas)| (name.clone(), BoundedInteger(replicas.value).into()));
    MergedFields {
        common: manifests::form(&system.manifests),
        own: More {
            over: system.over.clone(),
            environment: system.environment.clone(),
            profiles: NonEmptyList::of(located(&system.profiles)),
            programs: system.programs.clone(),
            // They are among the programs.
            real: None,
            double: None,
            app: None,
            images: NonEmptyList::of(system.images.clone()),
            begin: system.begin,
            scale: scale.collect(),
            without: NonEmptyList::of(system.without.clone()),
            switches: system.switches.clone(),
            up_within: unless(UP_WITHIN, system.up_within, Time),
        },
    }
}
