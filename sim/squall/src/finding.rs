//! Saves the failure of a test as a finding, if a scenario file can express the test.

use std::path::{Path, PathBuf};

use squall_record::{Invocation, RunRecord, Selection};
use squall_scenario::Scenario;
use squall_scenario::file::relocate::rebase_path;
use squall_scenario::file::write::write;
use squall_testbed::{Frontend, PlannedRun, Testbed};

use crate::run::TestOutput;
use crate::{Test, output, program};

impl Test {
    /// Returns the file next to which the findings of this test are, unless its system is defined in code.
    pub(crate) fn source(&self) -> Option<PathBuf> {
        let manifest = self.scenario.system.manifests.paths().first().map(|it| it.value.clone());
        match &self.from_file {
            Some(scenario) => Some(PathBuf::from(&*scenario.file)),
            None => Some(self.directory.as_ref()?.join(manifest?)),
        }
    }

    /// Returns true if the test has code that a scenario file would lack.
    fn has_code(&self) -> bool {
        !self.programs.is_empty()
            || !self.workloads.is_empty()
            || !self.checks.is_empty()
            || self.functions.is_some()
            || self.operations.is_some()
            || !self.guests.values().all(|guest| program::is_portable(guest))
    }

    /// Returns true if a scenario file and the test's own invariants can express its runs without any change.
    pub(crate) fn is_only_files(&self) -> bool {
        let has_same_invariants = |read: &Scenario| read.invariants == self.scenario.invariants;
        self.from_file.as_ref().is_some_and(has_same_invariants)
            && !self.has_code()
            && self.guests.is_empty()
    }

    /// Returns the path of the finding, and makes it the scenario that the record replays.
    pub(crate) fn save_finding(
        &self,
        testbed: Testbed,
        mut run: PlannedRun,
        record: &mut RunRecord,
    ) -> Option<PathBuf> {
        let file = self.source().filter(|_| !self.has_code())?;
        let mut scenario =
            Scenario { file: file.to_str()?.into(), ..Scenario::clone(&run.plan.scenario) };
        let base = rebase_path(".", Path::new("Cargo.toml"), &file);
        for (name, guest) in &self.guests {
            scenario
                .system
                .implementations
                .insert(name.clone(), program::to_use(guest, Path::new(&base)));
        }
        // An invariant that is written in Rust has no name in a file.
        Scenario::read(scenario.file.clone(), &write(&scenario, "")).ok()?;
        run.plan = run.plan.with_reduced_scenario(scenario);

        let command = record.origin.test.clone().unwrap_or_default().to_string();
        let source = testbed.source(&file, &self.selection);
        let saved = source.save_run((&run.plan, record), None, (output::file_stem(), &command));
        let saved = saved
            .map_err(|why| TestOutput.print(&format!("note: no finding is saved: {why}")))
            .ok()?;

        let invocation = Invocation { program: "squall".to_owned(), ..Invocation::default() };
        let replay = invocation.replay(&saved.path, &Selection::default(), None);
        record.origin.replay = saved.has_same_run.then_some(replay);
        Some(saved.path)
    }
}
