//! Records the files, images and guests that planning uses, for a run's fingerprint.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use squall_container::RUN;
use squall_host::launch::ProgramLoader;
use squall_host::{Mutex, ProcessSpec};
use squall_view::ProjectView;

use super::{ImageLookup, ManifestSource, ProgramRegistry, environment};
use crate::file::{Scenario, StepAction};

/// What a plan uses from the local machine.
#[derive(Clone, Debug, Default)]
pub struct PlanInputs {
    /// The directory that the scenario's paths are relative to.
    pub directory: PathBuf,
    /// The view from which planning and guests read the project.
    pub view: ProjectView,
    /// The files that were read, except the scenario file.
    pub files: BTreeSet<PathBuf>,
    /// The output of `helm` and `kustomize`.
    pub rendered: Vec<String>,
    /// The root directories of the images that were found. The key is the image's reference or, for
    /// a built image, `of SERVICE`, because that reference contains the project directory's name.
    pub images: BTreeMap<String, PathBuf>,
    /// The guests that were loaded. Replicas are listed once.
    pub guests: Vec<ProcessSpec>,
}

/// Collects [`PlanInputs`] until it is finished. A plan keeps its loaders and calls them again
/// during a run.
#[derive(Clone)]
pub(super) struct InputRecorder(Arc<Mutex<Option<PlanInputs>>>);

impl InputRecorder {
    /// Returns a recorder, and a copy of `programs` that reports images and guests to it.
    pub(super) fn new(programs: &ProgramRegistry) -> (Self, ProgramRegistry) {
        let recorder = Self(Arc::new(Mutex::new(Some(PlanInputs::default()))));
        let mut programs = programs.clone();
        if let Some(ImageLookup(find)) = programs.images.take() {
            let recorder = recorder.clone();
            programs.images = Some(ImageLookup::new(move |archives, wanted| {
                find(archives, wanted).inspect(|image| {
                    let built =
                        wanted.build.as_ref().map(|build| format!("of {}", build.image.service));
                    let mut name = built.unwrap_or_else(|| wanted.reference.clone());
                    recorder.update(|inputs| {
                        while inputs.images.get(&name).is_some_and(|root| *root != image.root) {
                            name += ", next version";
                        }
                        inputs.images.insert(name, image.root.clone());
                    });
                })
            }));
        }
        if let Some(loader) = programs.loaders.get_mut(RUN) {
            let recorder = recorder.clone();
            let inner = loader.clone();
            *loader = ProgramLoader::from(move |spec: &ProcessSpec| {
                recorder.update(|inputs| {
                    if !inputs.guests.iter().any(|other| has_same_inputs(other, spec)) {
                        inputs.guests.push(spec.clone());
                    }
                });
                inner.load(spec)
            });
        }
        (recorder, programs)
    }

    pub(super) fn finish(self, scenario: &Scenario, manifest: ManifestSource<'_>) -> PlanInputs {
        let mut inputs = self.0.lock().take().unwrap_or_default();
        let ManifestSource::In(directory, source) = manifest else {
            return inputs;
        };
        (inputs.directory, inputs.view) = (directory.to_owned(), source.view().clone());
        inputs.files.extend(source.files_read().into_keys().map(PathBuf::from));
        inputs.rendered.extend(source.generated().into_values());
        for step in scenario.steps() {
            if let StepAction::Chaos(applied) = &step.action {
                let documents = applied.documents.iter().flatten();
                inputs.files.extend(documents.map(|document| PathBuf::from(&*document.file)));
            }
        }
        if scenario.clients.iter().any(|client| !client.environment.is_empty()) {
            inputs.files.insert(environment::dotenv_path(scenario, directory));
        }
        inputs.files.remove(Path::new(&*scenario.file));
        inputs
    }

    fn update(&self, update: impl FnOnce(&mut PlanInputs)) {
        if let Some(inputs) = self.0.lock().as_mut() {
            update(inputs);
        }
    }
}

fn has_same_inputs(a: &ProcessSpec, b: &ProcessSpec) -> bool {
    let settings = |spec: &ProcessSpec| spec.settings.as_ref().map(|file| file.content.clone());
    (a.args.first(), &a.build_context, &a.image, &a.binds, settings(a))
        == (b.args.first(), &b.build_context, &b.image, &b.binds, settings(b))
}
