//! `system`: the system under test.

use std::collections::BTreeMap;
use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use squall_container::limits::REPLICAS_MAX;
use squall_fault::disk::UnsyncedDiscard;
use squall_yaml::{FileProblems, MergedFields, YamlNode};

use super::manifests::{self, SystemManifests};
use super::program::ScenarioProgram;
use super::values::{
    As, BoundedInteger, CommandLine, NonEmptyList, RawNames, all, is_default, located, non_default,
};
use super::{Located, StartTime};
use crate::units::Time;

#[derive(Clone, Debug, PartialEq)]
pub struct SystemSpec {
    pub manifests: SystemManifests,
    /// The directory or Git revision whose files the system starts with.
    pub version: Option<Located<String>>,
    /// An override that is merged over the Compose files.
    pub over: Option<YamlNode>,
    /// Values for `${VAR}` in the Compose file.
    pub environment: BTreeMap<String, String>,
    /// Enabled Compose profiles.
    pub profiles: Vec<String>,
    /// The program that implements each image or service, in addition to the built-in choices. `*`
    /// matches all other images.
    pub implementations: BTreeMap<String, ScenarioProgram>,
    /// Image archives and directories, relative to the scenario file. Other images come from the
    /// local container engine.
    pub images: Vec<Located<String>>,
    /// Whether the system starts with data from an earlier run.
    pub start: StartMode,
    /// Planning sets it if a certificate is newer than the default, so that saved runs keep it.
    pub start_time: Option<StartTime>,
    /// Maximum time for the whole system to start.
    pub startup_timeout: Duration,
    /// The commands that prepare the system after it has started.
    pub setup: Vec<ServiceCommand>,
    /// Startup times per service or workload. They replace the estimates.
    pub startup: BTreeMap<String, Located<Duration>>,
    /// The long computations of each service or workload.
    pub computation: BTreeMap<String, Located<Vec<DeclaredComputation>>>,
    /// Excluded services or workloads. Dependencies on them are dropped; a program that must
    /// resolve their names fails to start.
    pub exclude: Vec<Located<String>>,
    /// Replica counts per service or workload. They override the manifests.
    pub scale: BTreeMap<String, Located<u32>>,
    /// Indexes of the guest thread preemptions to perform; `None` for all.
    pub preemptions: Option<Vec<u32>>,
    /// Whether unsynced writes are tracked even if no step has a power loss.
    pub tracks_writes: bool,
    pub discard_unsynced: UnsyncedDiscard,
}

impl SystemSpec {
    /// Creates a system with the default settings.
    pub(super) fn new(manifests: SystemManifests) -> Self {
        Self {
            manifests,
            version: None,
            over: None,
            environment: BTreeMap::new(),
            profiles: Vec::new(),
            implementations: BTreeMap::new(),
            images: Vec::new(),
            start: StartMode::default(),
            start_time: None,
            startup_timeout: DEFAULT_STARTUP_TIMEOUT,
            setup: Vec::new(),
            startup: BTreeMap::new(),
            computation: BTreeMap::new(),
            exclude: Vec::new(),
            scale: BTreeMap::new(),
            preemptions: None,
            tracks_writes: false,
            discard_unsynced: UnsyncedDiscard::default(),
        }
    }
}

/// A command, and the service in which it runs.
#[derive(Clone, Debug, PartialEq, Deserialize, Serialize, JsonSchema)]
pub struct ServiceCommand {
    /// The service or container in which to run the command.
    pub service: Located<String>,
    /// The program and its arguments: a list, or a string that may use shell syntax.
    #[serde(with = "As::<CommandLine>")]
    pub command: Vec<String>,
}

/// A computation that follows a log line.
#[derive(Clone, Debug, PartialEq, Deserialize, Serialize, JsonSchema)]
#[schemars(rename = "Computation")]
pub struct DeclaredComputation {
    /// Text that the log line contains, in which `*` matches any characters.
    pub after: String,
    /// CPU time for which the thread that wrote the line is busy.
    pub takes: Time,
}

/// The initial state of the system's containers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum StartMode {
    /// The containers start for the first time, without data.
    #[default]
    Cold,
    /// The containers have the data that they wrote during a run one day earlier.
    Warm,
}

/// Default for `startup_timeout`.
pub const DEFAULT_STARTUP_TIMEOUT: Duration = Duration::from_secs(120);

/// The `system` mapping of a scenario file.
pub(super) type RawSystem = MergedFields<manifests::RawManifests, SystemOptions>;

/// The keys of `system` other than the manifests.
#[derive(Default, Deserialize, Serialize, JsonSchema)]
#[serde(default)]
pub(super) struct SystemOptions {
    /// Start with the project's files in this directory or Git revision. `apply: .` then upgrades to the current
    /// files. Default: the current files.
    version: Option<Located<super::values::VersionName>>,
    /// Compose configuration to merge over the Compose files: `{services: {api: {environment:
    /// {PORT: 80}}}}`. Compose only. Default: none.
    #[serde(rename = "override")]
    over: Option<YamlNode>,
    /// Values for `${VAR}` in the Compose files. Compose only. Default: none.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    environment: BTreeMap<String, String>,
    /// Compose profiles to enable. Compose only. Default: none.
    profiles: Option<RawNames>,
    /// The implementation of a service or image: `{NAME: IMPLEMENTATION}`, which is `image`,
    /// `installed`, `emulator`, `stub`, `skipped` or a program, or with settings `{NAME: {PROGRAM:
    /// {KEY: VALUE}}}`. The key `*` matches the other containers. Default: `image`.
    #[serde(rename = "use", skip_serializing_if = "BTreeMap::is_empty")]
    implementations: BTreeMap<String, ScenarioProgram>,
    /// `docker save` archives or OCI image layouts to search before the local container engine.
    /// Paths are relative to the scenario file. Default: none.
    images: Option<RawNames>,
    /// Number of containers or pods per service or workload: `{SERVICE: 1}`. Default: as in the
    /// manifests.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    scale: BTreeMap<String, Located<BoundedInteger<1, REPLICAS_MAX>>>,
    /// Services, workloads or Kubernetes objects (`KIND/NAME`, `KIND/*`) to leave out. Dependencies
    /// on them are dropped. Default: none.
    exclude: Option<RawNames>,
    /// Indexes of the thread preemptions to perform. A preemption interrupts a thread of an
    /// unmodified program between syscalls. `squall shrink` writes this key. `[]` makes runs faster
    /// but disables the search for data races. Default: all preemptions that the seed selects.
    preemptions: Option<Vec<u32>>,
    /// `cold` for a first start, or `warm` to start with the data from a run one day earlier, so
    /// that databases are initialized and runs start faster. Compose only. Default: `cold`.
    #[serde(skip_serializing_if = "is_default")]
    start: StartMode,
    /// The wall-clock time at which a run starts: `2027-03-01` or `2027-03-01T09:30:00Z`.
    /// Simulation only. Default: 2025-01-01, or the day after the newest certificate was issued.
    start_time: Option<StartTime>,
    /// Time that a service or workload needs to load its program at each start: `{SERVICE: 3s}`. In
    /// a pod, it applies to the first main container. Simulation only. Default: estimated for an
    /// unmodified program, and 0s for any other.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    startup: BTreeMap<String, Located<Time>>,
    /// Long computations of an unmodified program, which otherwise take no virtual time, as a list
    /// for each service: `worker: [{after: TEXT, takes: 3s}]`. Simulation only. Default: none.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    computation: BTreeMap<String, Located<Vec<DeclaredComputation>>>,
    /// Track unsynced writes, so that `$SQUALL step` accepts `power_off`. This makes runs slower.
    /// Simulation only. Default: only if a step has `power_off`.
    #[serde(skip_serializing_if = "is_default")]
    track_writes: bool,
    /// The unsynced changes of an unmodified program that a power loss discards: `all`, only file
    /// `data`, or a `random` subset. Simulation only. Default: `random`.
    #[serde(skip_serializing_if = "is_default")]
    discard_unsynced: UnsyncedDiscard,
    /// Commands to run in order after the system has started and before the first phase, such as
    /// migrations. One that fails is retried for up to `startup_timeout`. Default: none.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    setup: Vec<ServiceCommand>,
    /// Maximum time for the whole system to start. Default: 120s.
    startup_timeout: Option<Time>,
}

pub(super) fn read(
    Located { line, value: form }: Located<RawSystem>,
    problems: &mut FileProblems,
) -> Option<SystemSpec> {
    let manifests = manifests::read(form.common, problems);
    let manifests = problems.check(line, manifests)?;
    let options = form.own;
    if let SystemManifests::Kubernetes(_) = manifests
        && (!options.environment.is_empty()
            || options.profiles.is_some()
            || options.over.is_some()
            || !is_default(&options.start))
    {
        let message = "`environment`, `profiles`, `override` and `start` require `compose`";
        problems.add_with_help(line, message, "remove them");
    }

    let scale = options.scale.into_iter().map(|(name, replicas)| {
        let line = replicas.line;
        let value = replicas.0;
        (name, Located { line, value })
    });
    let startup = options.startup.into_iter();
    let startup = startup.map(|(name, time)| (name, Located { line: time.line, value: time.0 }));

    Some(SystemSpec {
        manifests,
        version: options.version.map(|Located { line, value }| Located { line, value: value.0 }),
        over: options.over,
        environment: options.environment,
        profiles: options.profiles.map(RawNames::texts).unwrap_or_default(),
        implementations: options.implementations,
        images: all(options.images),
        start: options.start,
        start_time: options.start_time,
        setup: options.setup,
        startup_timeout: options.startup_timeout.map_or(DEFAULT_STARTUP_TIMEOUT, |time| time.0),
        startup: startup.collect(),
        computation: options.computation,
        exclude: all(options.exclude),
        preemptions: options.preemptions,
        tracks_writes: options.track_writes,
        discard_unsynced: options.discard_unsynced,
        scale: scale.collect(),
    })
}

pub(super) fn to_raw(system: &SystemSpec) -> RawSystem {
    let scale = system.scale.iter();
    let scale = scale.map(|(name, replicas)| (name.clone(), BoundedInteger(replicas.value).into()));
    let startup = system.startup.iter().map(|(name, time)| (name.clone(), Time(time.value).into()));
    MergedFields {
        common: manifests::to_raw(&system.manifests),
        own: SystemOptions {
            version: system.version.clone().map(|it| super::values::VersionName(it.value).into()),
            over: system.over.clone(),
            environment: system.environment.clone(),
            profiles: NonEmptyList::new(located(&system.profiles)),
            implementations: system.implementations.clone(),
            images: NonEmptyList::new(system.images.clone()),
            start: system.start,
            start_time: system.start_time,
            setup: system.setup.clone(),
            startup: startup.collect(),
            computation: system.computation.clone(),
            scale: scale.collect(),
            exclude: NonEmptyList::new(system.exclude.clone()),
            preemptions: system.preemptions.clone(),
            track_writes: system.tracks_writes,
            discard_unsynced: system.discard_unsynced,
            startup_timeout: non_default(DEFAULT_STARTUP_TIMEOUT, system.startup_timeout, Time),
        },
    }
}
