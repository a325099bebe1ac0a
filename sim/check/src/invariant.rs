//! The trait that invariants implement, and the type-erased value that a scenario stores.

use std::any::Any;
use std::fmt::{self, Debug};

use schemars::JsonSchema;
use serde::Serialize;
use serde::de::DeserializeOwned;
use squall_units::Time;
use squall_yaml::{FileProblems, YamlKey, YamlNode, YamlValue};

use crate::{CheckedRun, InvariantRegistry, InvariantRequirements, InvariantResult, ScenarioInfo};

/// An invariant. The type's fields are its parameters, and its doc comments become the descriptions
/// in the JSON schema. Add `#[serde(default)]` to make the parameters optional.
pub trait InvariantCheck:
    Clone
    + Debug
    + Default
    + PartialEq
    + Serialize
    + DeserializeOwned
    + JsonSchema
    + Send
    + Sync
    + 'static
{
    /// The name in scenario files and reports.
    const NAME: &str;

    /// Whether the invariant is a checker of the operations that a workload reports.
    const CHECKS_HISTORY: bool = false;

    /// Checks the invariant against a run's requests and events. An error explains
    /// why the result is inconclusive.
    fn check(&self, run: &CheckedRun<'_>) -> Result<InvariantResult, String>;

    /// Returns `Some` if the invariant decides on reads after all faults are healed.
    fn final_reads(&self) -> Option<FinalReads> {
        None
    }

    /// Returns the delay after the last fault or repair from which requests are checked, if any.
    fn recovery_time(&self) -> Option<Time> {
        None
    }

    /// Validates the clients and phases that the invariant needs, and fills in defaults that depend
    /// on them.
    fn bind(&mut self, _: &mut InvariantRequirements<'_>) {}
}

/// How an invariant decides on final reads.
#[derive(Clone, Copy, Debug)]
pub struct FinalReads {
    /// How long a write may take to appear. If it is set, a later read cannot reverse a failure.
    pub lag: Option<Time>,
}

/// Any invariant with its parameters. Every [`InvariantCheck`] converts into one.
pub struct Invariant(pub(crate) Box<dyn DynInvariant>);

impl Invariant {
    /// Returns the name in scenario files and reports.
    pub fn name(&self) -> &'static str {
        self.0.name()
    }

    /// Returns true if the invariant is a checker of the operations that a workload reports.
    pub fn checks_history(&self) -> bool {
        self.0.checks_history()
    }

    /// See [`InvariantCheck::final_reads`].
    pub fn final_reads(&self) -> Option<FinalReads> {
        self.0.final_reads()
    }

    /// See [`InvariantCheck::recovery_time`].
    pub fn recovery_time(&self) -> Option<Time> {
        self.0.recovery_time()
    }

    /// Fills in defaults that depend on the scenario, and reports missing clients and phases.
    /// `line` is the invariant's source line.
    pub fn bind(&mut self, line: u32, scenario: &ScenarioInfo<'_>, problems: &mut FileProblems) {
        let name = self.name();
        self.0.bind(&mut InvariantRequirements { name, line, scenario, problems });
    }

    /// Returns the entry for a scenario file: `recovers: {within: 5s}`, or `recovers` if all
    /// parameters have their defaults.
    ///
    /// # Panics
    ///
    /// Panics if the parameters cannot be serialized.
    pub fn to_yaml(&self) -> YamlNode {
        let text = self.name().to_owned();
        let parameters = self.0.changed_parameters();
        let value = match &parameters.value {
            YamlValue::Map(entries) if !entries.is_empty() => {
                YamlValue::Map(vec![(YamlKey { line: 0, text }, parameters)])
            }
            _ => YamlValue::Text(text),
        };
        YamlNode { line: 0, value }
    }
}

/// Checks each invariant against a run.
pub fn check_run(invariants: &[Invariant], run: CheckedRun<'_>) -> Vec<squall_record::Invariant> {
    let result = invariants.iter().map(|one| {
        let mut result = one.0.check(&run).unwrap_or_else(InvariantResult::inconclusive);
        if let Some(first) = result.first.take().filter(|_| result.blames.is_empty()) {
            result.blames.extend(run.requests.iter().position(|request| *request == *first));
        }
        squall_record::Invariant {
            evidence: Vec::new(),
            help: None,
            name: one.name().to_owned(),
            passed: result.passed,
            detail: result.detail,
            metrics: result.metrics,
            read_back: result.read_back,
            blames: result.blames,
            cycle: result.cycle,
            anomalies: result.anomalies,
            property: None,
            symptom: None,
        }
    });
    result.collect()
}

impl<T: InvariantCheck> From<T> for Invariant {
    fn from(invariant: T) -> Self {
        Self(Box::new(invariant))
    }
}

impl Clone for Invariant {
    fn clone(&self) -> Self {
        self.0.to_invariant()
    }
}

impl PartialEq for Invariant {
    fn eq(&self, other: &Self) -> bool {
        self.0.equals(&*other.0)
    }
}

impl Debug for Invariant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// The dyn-compatible counterpart of [`InvariantCheck`].
pub(crate) trait DynInvariant: Any + Debug + Send + Sync {
    fn name(&self) -> &'static str;
    fn checks_history(&self) -> bool;
    fn final_reads(&self) -> Option<FinalReads>;
    fn recovery_time(&self) -> Option<Time>;
    fn check(&self, run: &CheckedRun<'_>) -> Result<InvariantResult, String>;
    fn bind(&mut self, requirements: &mut InvariantRequirements<'_>);
    fn changed_parameters(&self) -> YamlNode;
    fn register(&self, registry: &mut InvariantRegistry);
    fn to_invariant(&self) -> Invariant;
    fn equals(&self, other: &dyn Any) -> bool;
}

impl<T: InvariantCheck> DynInvariant for T {
    fn name(&self) -> &'static str {
        T::NAME
    }

    fn checks_history(&self) -> bool {
        T::CHECKS_HISTORY
    }

    fn final_reads(&self) -> Option<FinalReads> {
        InvariantCheck::final_reads(self)
    }

    fn recovery_time(&self) -> Option<Time> {
        InvariantCheck::recovery_time(self)
    }

    fn check(&self, run: &CheckedRun<'_>) -> Result<InvariantResult, String> {
        InvariantCheck::check(self, run)
    }

    fn bind(&mut self, requirements: &mut InvariantRequirements<'_>) {
        InvariantCheck::bind(self, requirements);
    }

    fn changed_parameters(&self) -> YamlNode {
        squall_yaml::changes(self)
            .unwrap_or_else(|error| panic!("cannot serialize `{}`: {error}", T::NAME))
    }

    fn register(&self, registry: &mut InvariantRegistry) {
        registry.add::<T>();
    }

    fn to_invariant(&self) -> Invariant {
        self.clone().into()
    }

    fn equals(&self, other: &dyn Any) -> bool {
        other.downcast_ref() == Some(self)
    }
}
