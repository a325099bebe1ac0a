//! `experiments: default` and `requests`: a scenario whose experiments Squall chooses.
//!
//! Out of scope: choosing them, which `squall-discovery` does after it has observed the system.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use squall_record::Verdict;
use squall_yaml::{FileProblems, SingleOrMany};

use super::{ExecStep, Located, Scenario, experiment};

/// The keys that are an input of the default experiments. The generated scenario no longer has them.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct DefaultExperiments {
    /// The line of `experiments`.
    pub line: u32,
    /// Example requests, with the syntax of `--request`. Paths are relative to the scenario file.
    pub requests: Vec<Located<String>>,
    /// The command that each experiment repeats.
    pub workload: Option<ExecStep>,
}

/// A set of experiments.
#[derive(Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub(super) enum RawExperiments {
    Default,
}

pub(super) type RawRequests = Located<SingleOrMany<Located<String>>>;

pub(super) fn read(
    experiments: Option<Located<RawExperiments>>,
    requests: Option<RawRequests>,
    problems: &mut FileProblems,
) -> Option<DefaultExperiments> {
    if let (None, Some(requests)) = (&experiments, &requests) {
        let help = "add `experiments: default`, or write the requests as `clients`";
        problems.add_with_help(requests.line, "`requests` requires the default experiments", help);
    }
    let requests = requests.map(|it| it.value.0).unwrap_or_default();
    Some(DefaultExperiments { line: experiments?.line, requests, workload: None })
}

/// Reports what would be invalid once the scenario has its experiments.
pub(super) fn check(scenario: &Scenario, problems: &mut FileProblems) {
    let mut written = scenario.phases.iter().flat_map(|phase| phase.commands());
    if let Some(exec) = written.find(|it| it.tolerates_faults && it.every.is_none()) {
        let message = "`tolerates_faults` applies only to a command that is repeated";
        let help = "remove it, because any other command must succeed anyway";
        problems.add_with_help(exec.target.line, message, help);
    }
    if scenario.default_experiments.is_some() && scenario.experiments().is_empty() {
        experiment::check_preparation(&scenario.phases, problems);
    }
}

impl Scenario {
    /// Returns the command of a scenario that has not got its default experiments yet.
    pub fn default_workload(&self) -> Option<&ExecStep> {
        self.default_experiments.as_ref()?.workload.as_ref()
    }

    /// Returns true if the user has written requests, a command or a generated workload that test the system.
    pub fn has_own_load(&self) -> bool {
        !self.clients.is_empty()
            || self.default_workload().is_some()
            || self.generated_workload.is_some()
    }

    /// Returns the starter scenario of this one's system: it has the same settings, but no load and no checks.
    #[must_use]
    pub fn without_load(&self) -> Self {
        Self {
            is_starter: true,
            default_experiments: None,
            verdict: Verdict::Passed,
            expected_failures: Vec::new(),
            allow_failure: None,
            links: Vec::new(),
            clients: Vec::new(),
            generated_workload: None,
            phases: Vec::new(),
            invariants: Vec::new(),
            properties: Vec::new(),
            ..self.clone()
        }
    }
}
