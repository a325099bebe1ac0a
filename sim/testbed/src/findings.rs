//! Measures each accepted finding that has no size, and adds the size to its file. If it were measured by every
//! command, it would grow with the failure.

use std::path::Path;
use std::time::Duration;

use squall_finding::{FindingFile, measure_size};
use squall_record::{Selection, Signature};
use squall_scenario::file::{FailureSize, SavedFinding};

use crate::preliminary;
use crate::project::Project;
use crate::run::PlannedRun;

/// Returns the project's findings, with the sizes that they lacked.
pub(crate) fn bounded(project: &Project) -> Vec<FindingFile> {
    let plan = project.base();
    let mut findings = project.findings.to_vec();
    let source = project.source(Path::new(&*plan.scenario.file), project.selection());
    for file in
        findings.iter_mut().filter(|it| it.saved.accepted.is_some() && it.saved.size.is_none())
    {
        let path = file.path.display().to_string();
        let size =
            measure(project, file).map_err(|why| format!("{path}: {}", plan.secrets.masked(&why)));
        let result = size.and_then(|size| {
            source.update(file, SavedFinding { size: Some(size), ..file.saved.clone() })?;
            Ok(size)
        });
        project.frontend().print(&match result {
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
fn measure(project: &Project, file: &FindingFile) -> Result<FailureSize, String> {
    let own = project.plan_scenario(file.current_scenario(project.base()));
    let mut runs = vec![own.map_err(|errors| errors.to_string())?];
    if !file.scenario.expected_failures.is_empty() {
        let experiments = file.experiments(project.base()).unwrap_or_default();
        let selection = Selection { experiments, ..project.selection().clone() };
        runs.extend(project.plan(file.scenario.seed, &selection));
    }

    let mut sizes = Vec::new();
    for run in runs {
        let run = PlannedRun { findings: [].into(), ..run };
        sizes.extend(preliminary::run(
            project.frontend(),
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
