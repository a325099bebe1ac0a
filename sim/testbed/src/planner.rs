//! Plans any scenario for the system and the platform of a request.

use std::path::{Path, PathBuf};

use squall_container::FileSource;
use squall_explore::RunGenerator;
use squall_host::Diagnostics;
use squall_scenario::{
    ImageLookup, ManifestSource, ProgramRegistry, Scenario, ScenarioPlan, TestHarness,
};

use crate::images::{self, PullMode};
use crate::request::{Request, Target};

#[derive(Clone)]
pub(crate) struct Planner {
    pub(crate) request: Request,
    /// The programs of the request's platform.
    pub(crate) programs: ProgramRegistry,
}

impl Planner {
    /// All plans use the files as they are when the first one reads them.
    pub(crate) fn new(mut request: Request) -> Self {
        request.programs.view.get_or_insert_default();
        let old_version = request.selection.from.iter().map(PathBuf::from);
        request.programs.permissions.paths.extend(old_version.filter(|it| it.is_dir()));

        let mut programs = request.programs.clone();
        if request.target == Target::Real {
            programs = ProgramRegistry::for_real_platform();
            programs.invariants = request.programs.invariants.clone();
            programs.permissions = request.programs.permissions.clone();
        }
        Self { request, programs }
    }

    /// Returns a new source for the project's files.
    pub(crate) fn source(&self) -> FileSource {
        self.programs.source(self.request.directory())
    }

    pub(crate) fn plan(&self, scenario: Scenario) -> Result<ScenarioPlan, Diagnostics> {
        self.plan_with(scenario, &self.programs)
    }

    /// Finds the test harness in the containers of a plan.
    pub(crate) fn generator(&self, plan: ScenarioPlan) -> Result<RunGenerator, Diagnostics> {
        let mut inspected = plan.clone();
        if self.request.target == Target::Real {
            // The platform obtains its own images. Local copies are needed only to find the harness.
            let mut programs = self.programs.clone();
            let frontend = self.request.frontend.clone();
            let lookup = images::lookup(programs.permissions.clone(), PullMode::Disabled, frontend);
            programs.images = Some(ImageLookup::new(lookup));
            inspected = self.plan_with(Scenario::clone(&plan.scenario), &programs)?;
        }
        let harness = TestHarness::discover(&inspected);
        RunGenerator::new(plan, harness.map_err(|it| inspected.secrets.masked_errors(it))?)
    }

    fn plan_with(
        &self,
        scenario: Scenario,
        programs: &ProgramRegistry,
    ) -> Result<ScenarioPlan, Diagnostics> {
        let Request { files, target, .. } = &self.request;
        let code = self.request.code();
        // The scenario of a saved finding is in another directory than its source.
        let file = scenario.file.clone();
        let own = Path::new(&*file).parent().unwrap_or(Path::new(""));
        let is_own = code.is_none_or(|it| it.scenario.file != file);
        let directory = if is_own { own } else { self.request.directory() };

        let mut source = programs.source(directory);
        if let Some(files) = files {
            let view = source.view().clone();
            source = programs.permissions.confine(files.clone(), directory).with_view(view);
        }
        let manifest = match code.and_then(|it| it.services.as_ref()) {
            Some(services) if *target != Target::Real => ManifestSource::Read(services),
            _ => ManifestSource::In(directory, &source),
        };
        let workloads = code.map(|it| it.workloads.clone()).unwrap_or_default();
        ScenarioPlan::with(scenario, manifest, workloads, programs)
    }
}
