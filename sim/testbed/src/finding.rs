//! The saved findings of a scenario, their identity, and the failures that they accept.
//!
//! Out of scope: saving a finding, and deciding whether it is fixed (`squall_sweep`).

mod acceptance;
mod faults;

use std::collections::BTreeSet;
use std::fmt::Display;
use std::fs;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use squall_container::ProjectBoundary;
use squall_record::{Selection, Signature, Summary};
use squall_scenario::file::client::ClientEnvironment;
use squall_scenario::file::{SavedFinding, is_scenario};
use squall_scenario::{ProgramRegistry, Scenario, ScenarioPlan};
use squall_view::output::{FINDINGS, findings_owner};

use crate::{Project, project};
pub(crate) use acceptance::accepted_failures;
pub use faults::FaultTarget;

/// The identity of a finding: how a check fails, and after which faults.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FindingId {
    /// The text of the [`Signature`].
    pub signature: String,
    pub faults: BTreeSet<FaultTarget>,
}

/// A scenario file that has the key `finding`.
#[derive(Clone, Debug)]
pub struct FindingFile {
    pub path: PathBuf,
    pub scenario: Scenario,
    /// The value of the key.
    pub saved: SavedFinding,
    pub id: FindingId,
}

impl FindingId {
    /// Returns the identity of the default failure of a run, if it has one.
    pub fn of_run(plan: &ScenarioPlan, summary: &Summary) -> Option<Self> {
        let signature = Signature::all(summary).first()?.to_string();
        let faults = match summary.experiments.last() {
            Some(last) => faults::of_experiment(&plan.scenario, &last.name, plan),
            None => faults::of_failure(plan, summary),
        };
        Some(Self { signature, faults })
    }

    /// Returns true if the signature and the faults match those of `other`, which is from the run `summary`.
    pub fn matches(&self, other: &Self, summary: &Summary) -> bool {
        self.has_signature_of(summary) && self.faults == other.faults
    }

    /// Like [`Self::matches`], for any faults of the same service. Such failures are reported once.
    pub fn is_similar(&self, other: &Self, summary: &Summary) -> bool {
        let [own, others] = [self, other]
            .map(|id| BTreeSet::from_iter(id.faults.iter().flat_map(|fault| &fault.services)));
        self.has_signature_of(summary) && (own.is_empty() || !own.is_disjoint(&others))
    }

    fn has_signature_of(&self, summary: &Summary) -> bool {
        Signature::all(summary).first().is_some_and(|it| it.matches_text(&self.signature))
    }
}

impl FindingFile {
    /// Returns `None` if `scenario` is not a finding. `source` is the plan in which it was found.
    pub fn new(path: PathBuf, scenario: Scenario, source: &ScenarioPlan) -> Option<Self> {
        let saved = scenario.finding.clone()?;
        // The earlier experiments only lead to the one that failed.
        let faults = match scenario.experiments().last() {
            Some(last) => faults::of_experiment(&scenario, last, source),
            None => faults::of(&scenario, source),
        };
        // The project may have gained a secret since the file was saved.
        let id = FindingId { signature: source.secrets.masked(&saved.signature), faults };
        Some(Self { path, scenario, saved, id })
    }

    /// Returns true if an experiment of `source` has the faults of this finding.
    pub fn may_occur_in(&self, experiment: &str, source: &ScenarioPlan) -> bool {
        let faults = faults::of_experiment(&source.scenario, experiment, source);
        self.id.faults.is_subset(&faults) && self.id.faults.is_empty() == faults.is_empty()
    }
}

/// Returns the findings directory of a scenario file, unless a symlink moves it out of the project.
pub fn directory(file: &Path) -> Result<PathBuf, String> {
    let directory = file.trim_prefix(".").with_file_name(FINDINGS);
    ProjectBoundary::check_output(&directory).map(|()| directory)
}

/// Returns the value of [`SavedFinding::options`] for a scenario file.
pub fn system_options(file: &Path, selection: &Selection) -> Vec<String> {
    let absolute = |path: &Path| std::path::absolute(path).unwrap_or_default();
    let source = absolute(file);
    let directory = source.parent().unwrap_or(&source);

    let others =
        selection.files.iter().map(|it| absolute(Path::new(it))).filter(|it| *it != source);
    let files = others.map(|it| format!("--file {}", it.trim_prefix(directory).display()));
    let profiles = BTreeSet::from_iter(&selection.profiles);
    files.chain(profiles.iter().map(|name| format!("--profile {name}"))).collect()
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

/// Reads the findings of the system that `selection` selects in a scenario file, sorted by name.
pub(crate) fn read(file: &Path, selection: &Selection, project: &Project) -> Vec<FindingFile> {
    // Another program, with other invariants, may have written a file. Ignoring it accepts no failure.
    let warn =
        |why: &dyn Display| project.frontend.print(&format!("warning: ignored a finding: {why}"));
    let Ok(directory) = directory(file).map_err(|why| warn(&why)) else { return Vec::new() };
    let entries = fs::read_dir(directory).into_iter().flatten().flatten();
    let files = entries.filter(|entry| entry.file_type().is_ok_and(|kind| kind.is_file()));
    let mut paths = BTreeSet::from_iter(files.map(|entry| entry.path()));
    paths.retain(|path| path.extension().is_some_and(|it| it == "yaml" || it == "yml"));
    // Opening an unreadable file reports it.
    paths.retain(|path| fs::read_to_string(path).ok().is_none_or(|text| is_scenario(&text)));

    let mut all = Vec::new();
    for path in paths {
        let open = project.programs.open_scenario(&path, None);
        let Ok(scenario) = open.map_err(|errors| warn(&errors)) else { continue };
        let source = scenario.finding.as_ref().map(|it| file.with_file_name(&it.source));
        if source.as_deref() == Some(file) {
            all.extend(FindingFile::new(path, scenario, project.base()));
        } else if source.is_none_or(|source| !source.exists()) {
            warn(&format!("{}: `finding.source` does not name an existing file", path.display()));
        }
    }

    let options = system_options(file, selection);
    all.retain(|it| it.saved.variant == selection.variant && it.saved.options == options);
    all
}
