//! Supplies what the file of a finding can lack: the passwords of its commands, and the size of its failure.

use std::path::Path;
use std::time::Duration;

use squall_finding::{FindingFile, Source, measure_size};
use squall_record::{Selection, Signature};
use squall_scenario::file::client::ClientEnvironment;
use squall_scenario::file::{FailureSize, SavedFinding};
use squall_scenario::{ProgramRegistry, Scenario};
use squall_view::output::findings_owner;

use crate::{PlannedRun, Project, Testbed, preliminary, project};

impl Project {
    /// Returns this project as the source of findings.
    pub(crate) fn source<'a>(&'a self, file: &'a Path, selection: &'a Selection) -> Source<'a> {
        let print = Box::new(|line: &str| self.frontend.print(line));
        Source { file, selection, plan: self.base(), programs: &self.programs, print }
    }
}

impl Testbed {
    /// Measures each accepted finding that has no size, and adds the size to its file. If it were measured
    /// by every command, it would grow with the failure.
    pub(crate) fn bounded_findings(&self) -> Vec<FindingFile> {
        let mut findings = self.findings().to_vec();
        let source = self.source(Path::new(&*self.base().scenario.file), &self.0.selection);
        for file in
            findings.iter_mut().filter(|it| it.saved.accepted.is_some() && it.saved.size.is_none())
        {
            let path = file.path.display().to_string();
            let size = self
                .measure(file)
                .map_err(|why| format!("{path}: {}", self.base().secrets.masked(&why)));
            let result = size.and_then(|size| {
                source.update(file, SavedFinding { size: Some(size), ..file.saved.clone() })?;
                Ok(size)
            });
            self.print(&match result {
                Ok(FailureSize(None)) => format!(
                    "warning: added `size: any` to {path}, so it accepts a failure of any size; check and commit it"
                ),
                Ok(size) => format!("note: added `size: {size}` to {path}, which bounds the accepted failure; commit it"),
                Err(why) => format!("warning: the size of an accepted failure is not saved: {why}"),
            });
        }
        findings
    }

    /// Returns the size of the failure in the run of a finding's own file. Shrinking minimizes it, so for a shrunk
    /// file the original seed runs too.
    fn measure(&self, file: &FindingFile) -> Result<FailureSize, String> {
        let own = self.plan_scenario(file.current_scenario(self.base()));
        let mut runs = vec![own.map_err(|errors| errors.to_string())?];
        if !file.scenario.expected_failures.is_empty() {
            let experiments = file.experiments(self.base()).unwrap_or_default();
            runs.extend(self.with_experiments(experiments).plan(file.scenario.seed));
        }

        let mut sizes = Vec::new();
        for run in runs {
            let run = PlannedRun { findings: [].into(), ..run };
            sizes.extend(preliminary::run(
                &*self.0.frontend,
                "measuring an accepted finding",
                |_| {
                    let record = run.simulate()?;
                    let failures = Signature::all(&record.summary);
                    let own = failures.iter().filter(|it| file.id.signature.matches(it));
                    Ok(Vec::from_iter(own.map(|it| measure_size(&record, &it.check).0)))
                },
            )?);
        }
        let largest = sizes.into_iter().max_by_key(|size| size.unwrap_or(Duration::MAX));
        let help = "set `finding.size` to a duration or `any`, or remove the file";
        largest.map(FailureSize).ok_or(format!("its run no longer has the failure\n  help: {help}"))
    }
}

/// Returns the passwords that a finding omits from the commands that it has copied from its source.
pub(crate) fn source_credentials(
    scenario: &Scenario,
    programs: &ProgramRegistry,
) -> Option<ClientEnvironment> {
    let saved = scenario.finding.as_ref().filter(|_| !scenario.secrets.is_empty())?;
    let directory = project::directory(Path::new(&*scenario.file));
    let name = Path::new(&saved.source).file_name()?;
    let path = findings_owner(directory).unwrap_or(directory).join(name);
    let source = programs.open_scenario(&path, saved.variant.as_deref()).ok();
    // Planning reports the variables that are still missing.
    Some(project::plan(source.filter(|it| !it.is_generated())?, programs).ok()?.credentials())
}
