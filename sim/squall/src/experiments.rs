//! Runs a test's default experiments, or those of an upgrade, with the search of `squall run`.

use std::ops::Range;
use std::path::PathBuf;

use squall_host::{Diagnostic, Diagnostics};
use squall_record::{Invocation, RunRecord, Verdict};
use squall_scenario::file::DefaultExperiments;
use squall_sweep::SweepScenario;
use squall_sweep::experiments::{self, ExperimentResults, ExperimentSettings};
use squall_testbed::{PlannedRun, RealPlatform, Testbed};

use crate::cores::Permit;
use crate::real::TestImage;
use crate::run::{enter_namespace, executor};
use crate::test::{here, located};
use crate::{Failure, Test, real, seeds};

impl Test {
    /// Runs the test's load and checks in the experiments of `squall run .`, like `experiments: default` in a
    /// scenario. Without clients or a generated workload, Squall finds the requests. The default seed is 1.
    #[track_caller]
    pub fn default_experiments(&mut self) -> &mut Self {
        self.experiment_keys();
        self
    }

    #[track_caller]
    fn experiment_keys(&mut self) -> &mut DefaultExperiments {
        let default = DefaultExperiments { line: here().line, ..DefaultExperiments::default() };
        self.scenario.default_experiments.get_or_insert(default)
    }

    /// Adds an example from which the default experiments derive writes, like `requests` in a scenario: a curl
    /// command, or a file next to the test's Compose or scenario file. It implies [`Self::default_experiments`].
    #[track_caller]
    pub fn request(&mut self, example: &str) -> &mut Self {
        self.experiment_keys().requests.push(located(example.to_owned()));
        self
    }

    /// Replaces the faults with an upgrade from a Git revision or a directory, and the rollback to it, like `--from`.
    pub fn upgrade_from(&mut self, version: &str) -> &mut Self {
        self.selection.from = Some(version.to_owned());
        self
    }

    /// Runs only this experiment, like `--experiment`. Further calls add to the selection.
    pub fn experiment(&mut self, name: &str) -> &mut Self {
        self.selection.experiments.push(name.to_owned());
        self
    }

    /// Returns true if the test asks Squall to choose its experiments.
    pub(crate) fn has_chosen_experiments(&self) -> bool {
        self.scenario.default_experiments.is_some() || self.selection.from.is_some()
    }

    /// Returns the seeds that run unless the environment selects others.
    pub(crate) fn own_seeds(&self) -> Range<u64> {
        let default = if self.has_chosen_experiments() { 1..2 } else { seeds::DEFAULT };
        self.seeds.clone().unwrap_or(default)
    }

    /// Runs the experiments with each seed until one fails. Returns the record of a series of the last seed.
    pub(crate) fn run_experiments(
        &self,
        platform: Option<&RealPlatform>,
        testbed: &Testbed,
        seeds: Range<u64>,
    ) -> Result<RunRecord, Failure> {
        testbed.plan(None)?;
        let _permit = platform.map(|_| Permit::acquire_platform());
        let image = platform.map(|_| TestImage::of(self, testbed)).transpose()?;
        let prepare = |run: &mut PlannedRun| match &image {
            Some(image) => image.apply(run, None),
            None => enter_namespace(run),
        };
        let check = |record| self.add_checks(record, &[]);

        let file = self.source().unwrap_or_default();
        let source = SweepScenario::new(&file, &self.selection, testbed.clone());
        let invocation = Invocation { program: "squall".to_owned(), ..Invocation::default() };
        let mut last = Err(input_error("no seed was run".to_owned()));
        for seed in seeds {
            let settings = ExperimentSettings {
                platform,
                prepare: &prepare,
                check: &check,
                saves_findings: self.is_only_files(),
                ..ExperimentSettings::new(seed, &invocation)
            };
            let results = experiments::run(&executor(), &source, settings, &mut |_, _| ());
            last = Ok(self.evaluate_experiments(seed, results)?);
        }
        last
    }

    fn evaluate_experiments(
        &self,
        seed: u64,
        results: ExperimentResults,
    ) -> Result<RunRecord, Failure> {
        let ExperimentResults { set, findings, series, errors, stop, platform_error } = results;
        if let Some(error) = platform_error.filter(|_| findings.is_empty()) {
            return Err(real::to_diagnostics(error).into());
        }

        let shown = findings.into_iter().map(|(record, _)| record).chain(series).next();
        let error = errors.into_iter().next().map(|(_, error)| error);
        let cause = match (shown, error.or(stop.map(|it| it.to_string()))) {
            (Some(mut record), error) if error.is_none() || set.verdict == Verdict::Failed => {
                // The command line cannot repeat what the test has added in code.
                record.origin.replay = None;
                Ok(record)
            }
            (_, error) => Err(error.unwrap_or_default()),
        };

        let file = set.findings.first().filter(|_| set.verdict == Verdict::Failed);
        let finding = file.and_then(|it| it.file.as_ref()).map(PathBuf::from);
        match self.evaluate(Vec::new(), seed, cause) {
            Ok(_) if set.verdict == Verdict::Inconclusive && !set.not_run.is_empty() => {
                Err(input_error(format!("`{}` did not run", set.not_run.join("`, `"))))
            }
            Ok(record) => Ok(RunRecord { experiment_set: Some(set), ..record }),
            Err(Failure::Seed(mut failed)) => {
                failed.finding = finding;
                Err(Failure::Seed(failed))
            }
            other => other,
        }
    }
}

fn input_error(message: String) -> Failure {
    Diagnostics::from(Diagnostic::new(message)).into()
}
