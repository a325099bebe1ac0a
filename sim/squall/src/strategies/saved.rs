//! Saves the shrunk case of a failed property test, and runs it again.
//!
//! proptest saves only a seed, which produces another case after a generator changes. A saved case has the faults and the
//! operations themselves. The other generated values can have any type, so they are still derived from the seed.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::{fs, io};

use proptest::strategy::Strategy;
use proptest::test_runner::{
    Config, FileFailurePersistence, MapFailurePersistence, PersistedSeed, TestCaseError, TestRunner,
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use squall_host::{Diagnostic, Diagnostics, Origin};
use squall_record::FORMAT;
use squall_scenario::file::workload::ScheduledOperation;
use squall_scenario::file::{Located, ScenarioStep, texts};
use squall_scenario::units::Time;
use xxhash_rust::xxh3::xxh3_64;

use crate::failure::Failed;
use crate::{Fault, Operation, Test};

/// The content of a file in `proptest-regressions/TEST.cases`.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct SavedCase {
    format: u32,
    /// The seed of the simulation.
    seed: u64,
    faults: Vec<SavedFault>,
    /// Absent if the test did not set its operations.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    operations: Option<Vec<SavedOperation>>,
    proptest: ValueSource,
}

#[derive(Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct SavedFault {
    /// A scenario step in YAML, without `at`.
    step: String,
    /// Relative to the start of the scenario.
    at: Time,
    #[serde(default, rename = "for", skip_serializing_if = "Option::is_none")]
    duration: Option<Time>,
    /// A generated fault need not have an effect.
    generated: bool,
    /// The candidates for each inferred leader that the step names.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    leaders: BTreeMap<String, Vec<String>>,
}

#[derive(Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct SavedOperation {
    at: Time,
    client: usize,
    f: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    key: Option<u64>,
    value: Value,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    hold: Option<Time>,
}

/// The input from which proptest derives a shrunk value.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct ValueSource {
    /// A line of proptest's own file, such as `cc 5f…`.
    seed: String,
    /// The result of each value that proptest tried while shrinking: `f` if it failed, `p` if it passed.
    shrinking: String,
}

/// The directory of a test's saved cases. Each has its own file, so cases from two branches merge without a conflict.
pub(super) struct CaseDirectory(PathBuf);

impl CaseDirectory {
    /// Returns the directory next to proptest's file, if the configuration has the path of that file.
    pub(super) fn of(config: &Config) -> Option<Self> {
        match config.failure_persistence.as_ref()?.as_any().downcast_ref()? {
            FileFailurePersistence::Direct(path) => {
                Some(Self(Path::new(path).with_extension("cases")))
            }
            _ => None,
        }
    }

    /// Reads all cases, in the order of their paths.
    pub(super) fn read(&self) -> Result<Vec<(PathBuf, SavedCase)>, Diagnostics> {
        let list = || -> io::Result<Vec<PathBuf>> {
            fs::read_dir(&self.0)?.map(|entry| Ok(entry?.path())).collect()
        };
        let mut paths = match list() {
            Ok(paths) => paths,
            Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
            Err(error) => {
                let message =
                    format!("cannot list the saved cases in `{}`: {error}", self.0.display());
                return Err(Diagnostic::new(message)
                    .help("make it a readable directory, or delete it")
                    .into());
            }
        };
        paths.retain(|path| path.extension().is_some_and(|it| it == "json"));
        paths.sort();
        paths.into_iter().map(|path| Ok((path.clone(), SavedCase::read(&path)?))).collect()
    }

    /// Writes a case to a file that is named after its content, so an equal case is saved once.
    pub(super) fn save(&self, case: &SavedCase) -> io::Result<PathBuf> {
        let text = serde_json::to_string_pretty(case)? + "\n";
        let path = self.0.join(format!("{:016x}.json", xxh3_64(text.as_bytes())));
        // A concurrent run must not read a partial file.
        let partial = path.with_extension(format!("{}.part", std::process::id()));
        fs::create_dir_all(&self.0)?;
        fs::write(&partial, text)?;
        fs::rename(&partial, &path)?;
        Ok(path)
    }
}

impl SavedCase {
    pub(super) fn new(failed: &Failed, proptest: ValueSource) -> Self {
        let operations = failed.operations.as_ref();
        Self {
            format: FORMAT,
            seed: failed.seed,
            faults: failed.faults.iter().map(SavedFault::from).collect(),
            operations: operations.map(|all| all.iter().map(SavedOperation::from).collect()),
            proptest,
        }
    }

    fn read(path: &Path) -> Result<Self, Diagnostics> {
        let unreadable = |error: &dyn std::error::Error, help: Option<&str>| {
            Diagnostic::new(format!("cannot read the saved case `{}`: {error}", path.display()))
                .help(help.unwrap_or("restore the file from version control, or delete it"))
        };
        let text = fs::read_to_string(path).map_err(|error| unreadable(&error, None))?;
        Ok(squall_stored::read_case(&text).map_err(|error| unreadable(&error, error.help()))?)
    }

    /// Returns the test for the saved value of `strategy`, with only the saved faults, operations and seed.
    pub(super) fn to_test<S: Strategy>(
        &self,
        config: &Config,
        strategy: &S,
        build: impl Fn(S::Value) -> Test,
    ) -> Result<Test, Diagnostics> {
        let mut test = build(self.proptest.value(config, strategy)?);
        let origin = Origin::new(test.scenario.file.clone(), test.scenario.system.manifests.line());
        let faults = self.faults.iter().map(|fault| Ok((origin.clone(), fault.to_fault(&origin)?)));
        test.faults = faults.collect::<Result<_, Diagnostics>>()?;
        test.schedules.clear();
        test.fails_each_call = false;
        test.operations =
            self.operations.as_ref().map(|all| all.iter().map(Operation::from).collect());
        test.saved_seed = Some(self.seed);
        Ok(test)
    }
}

impl ValueSource {
    /// Returns the source of the last failing value of a proptest run. `failures` has the result of each value that the run
    /// tried, and `earlier_seeds` are those that proptest had saved before it.
    pub(super) fn of_run(
        config: &Config,
        earlier_seeds: &[PersistedSeed],
        failures: &[bool],
    ) -> Option<Self> {
        let first = failures.iter().position(|failed| *failed)?;
        let last = failures.iter().rposition(|failed| *failed)?;
        // proptest does not return the seed. It tries the saved ones first, from the latest, and appends a new one that fails.
        let seed = match earlier_seeds.iter().rev().nth(first) {
            Some(seed) => seed.clone(),
            None => persisted_seeds(config).get(earlier_seeds.len())?.clone(),
        };
        let shrinking =
            failures[first + 1..=last].iter().map(|failed| if *failed { 'f' } else { 'p' });
        Some(Self { seed: seed.to_string(), shrinking: shrinking.collect() })
    }

    /// Generates the value, and shrinks it by passing the recorded results to proptest. No test runs.
    fn value<S: Strategy>(&self, config: &Config, strategy: &S) -> Result<S::Value, Diagnostic> {
        let invalid = |()| Diagnostic::new(format!("invalid proptest seed `{}`", self.seed));
        let seed: PersistedSeed = self.seed.parse().map_err(invalid)?;
        let mut persistence = MapFailurePersistence::default();
        persistence.map.entry("").or_default().insert(seed);
        let config = Config {
            failure_persistence: Some(Box::new(persistence)),
            source_file: Some(""),
            max_shrink_time: 0,
            ..config.clone()
        };

        let results = RefCell::new("f".chars().chain(self.shrinking.chars()));
        let smallest = RefCell::new(None);
        let outcome = TestRunner::new(config).run(strategy, |value| {
            if results.borrow_mut().next() != Some('f') {
                return Ok(());
            }
            smallest.replace(Some(value));
            Err(TestCaseError::fail("the saved case failed"))
        });
        smallest.into_inner().ok_or_else(|| {
            let reason = outcome.err().map(|error| error.to_string()).unwrap_or_default();
            Diagnostic::new(format!("the strategy generates no value: {reason}"))
        })
    }
}

/// Returns the seeds in proptest's own file.
pub(super) fn persisted_seeds(config: &Config) -> Vec<PersistedSeed> {
    let persistence = config.failure_persistence.as_ref();
    persistence.map(|it| it.load_persisted_failures2(config.source_file)).unwrap_or_default()
}

impl From<&Fault> for SavedFault {
    fn from(fault: &Fault) -> Self {
        let untimed = ScenarioStep { at: Default::default(), duration: None, ..fault.step.clone() };
        let leaders = fault.leaders.iter().map(|role| {
            (role.name.value.clone(), texts(&role.among).into_iter().map(Into::into).collect())
        });
        Self {
            step: fault.load.clone().unwrap_or_else(|| format!("{untimed:#}")),
            at: Time(fault.step.at),
            duration: fault.step.duration.map(Time),
            generated: fault.is_generated,
            leaders: leaders.collect(),
        }
    }
}

impl SavedFault {
    /// `origin` is the location of the test, to which errors about the fault refer.
    fn to_fault(&self, origin: &Origin) -> Result<Fault, Diagnostics> {
        let text = Located { line: origin.line, value: self.step.as_str() };
        let mut fault = Fault::parse(&origin.file, text)?.at(self.at.0);
        if let Some(duration) = self.duration {
            fault = fault.lasting(duration.0);
        }
        for (name, among) in &self.leaders {
            fault = fault.with_leader(name, among.clone());
        }
        Ok(Fault { is_generated: self.generated, ..fault })
    }
}

impl From<&Operation> for SavedOperation {
    fn from(operation: &Operation) -> Self {
        let ScheduledOperation { at, client, f, key, value, hold } = operation.0.clone();
        Self { at: Time(at), client, f, key, value, hold: (!hold.is_zero()).then_some(Time(hold)) }
    }
}

impl From<&SavedOperation> for Operation {
    fn from(saved: &SavedOperation) -> Self {
        Self(ScheduledOperation {
            at: saved.at.0,
            client: saved.client,
            f: saved.f.clone(),
            key: saved.key,
            value: saved.value.clone(),
            hold: saved.hold.unwrap_or_default().0,
        })
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::fault::{between, kill, loss, step};
    use crate::secs;

    fn through_json<T: Serialize + for<'de> Deserialize<'de>>(value: T) -> T {
        serde_json::from_str(&serde_json::to_string(&value).unwrap()).unwrap()
    }

    #[test]
    fn faults_and_operations_are_unchanged_after_saving() {
        let odd = Duration::from_nanos(1_234_567_891);
        for fault in [
            kill("leader").with_leader("leader", ["a", "b"]).at(odd).lasting(secs(2)),
            loss(12.5, between("a", "b")),
            step("{when: {before: response, call: COMMIT, in: a}, kill: self, for: 1s}"),
            step("load: {reader: off}").at(secs(3)),
        ] {
            let saved = through_json(SavedFault::from(&fault));
            let read = saved.to_fault(&Origin::new("test.rs", 7)).unwrap();
            assert_eq!(read.to_string(), fault.to_string());
        }
        let operation = Operation::new("cas", [1, 2]).key(3).client(4).at(odd).hold(secs(1));
        assert_eq!(Operation::from(&through_json(SavedOperation::from(&operation))), operation);
    }
}
