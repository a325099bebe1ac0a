//! The environment fingerprint of a plan: everything other than the seed and the options that
//! determines a run.
//!
//! Fingerprints are published with records, so they contain no absolute paths, and their hashes
//! are too short to confirm a guessed secret. A change can therefore go unnoticed here. The trace
//! hash, not the fingerprint, decides whether a run was reproduced.

mod digest;
mod files;

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use squall_guest::{GuestInputs, MountCache, machine_fingerprint};
use squall_image::ImageStore;
use squall_record::Implementation;
use squall_scenario::{PlannedSystem, ScenarioPlan};

use crate::with_versions;
use digest::FileDetails;
pub(crate) use digest::InputDigest;
pub use digest::digest;
use files::FileHasher;

/// Versions and hashes by name.
pub type Fingerprint = BTreeMap<String, String>;

/// The value of an entry whose contents are not in the fingerprint.
pub const NOT_HASHED: &str = "not hashed";

/// The entry with the name of a Compose project, which is part of the names of its containers.
pub const PROJECT_NAME: &str = "project name";

/// The start of the name of an entry that has the commit of a Git revision.
pub const REVISION: &str = "revision ";

/// Computes a plan's fingerprint.
pub fn compute(plan: &ScenarioPlan, squall_version: &str) -> Fingerprint {
    collect(plan, squall_version).0
}

fn collect(plan: &ScenarioPlan, squall_version: &str) -> (Fingerprint, FileDetails) {
    let inputs = &plan.inputs;
    let mut hasher = FileHasher::new(&inputs.directory, inputs.view.clone());
    let mut fingerprint = Fingerprint::from([
        (squall_record::Origin::RELEASE.to_owned(), squall_version.to_owned()),
        ("architecture".to_owned(), std::env::consts::ARCH.to_owned()),
    ]);
    if let PlannedSystem::Compose(compose) = &plan.cluster {
        fingerprint.insert(PROJECT_NAME.to_owned(), compose.project.clone());
    }
    fingerprint
        .extend(plan.commits.iter().map(|(name, it)| (format!("{REVISION}{name}"), it.clone())));

    let containers = with_versions(&plan.outline.containers);
    for container in &containers {
        let implementation = container.implementation;
        let program = &container.program;
        let description = match (implementation, &container.version) {
            (Implementation::Image, _) => "image".to_owned(),
            (Implementation::RealProgram, version) => {
                let name = program.rsplit('/').next().unwrap_or(program);
                format!("installed {name} {}", version.as_deref().unwrap_or_default())
            }
            _ => format!("built-in {program}"),
        };
        fingerprint.insert(format!("container {}", container.name), description.trim().to_owned());
    }

    for (name, root) in &inputs.images {
        let digest = ImageStore::digest_of_root(root).unwrap_or_default();
        fingerprint.insert(format!("image {name}"), digest);
    }

    for name in &plan.permissions.variables {
        let hash = std::env::var(name).map(|value| files::secret_hash(name, &value));
        fingerprint.extend(hash.map(|hash| (format!("variable {name}"), hash)));
    }
    // The clients of a Rust test without project files need no permission.
    for client in &plan.scenario.clients {
        for name in client.environment_names() {
            // Other values come from files, which have their own hashes.
            let value = std::env::var(&name).ok();
            if let Some(value) = value.filter(|it| client.environment.get(&name) == Some(it)) {
                fingerprint.insert(format!("variable {name}"), files::secret_hash(&name, &value));
            }
        }
    }
    if !inputs.rendered.is_empty() {
        let name = "rendered manifests";
        fingerprint.insert(name.to_owned(), files::secret_hash(name, &inputs.rendered.concat()));
    }

    let mut paths = inputs.files.clone();
    paths.insert(PathBuf::from(&*plan.scenario.file));
    let mut implementations = containers.iter().map(|container| container.implementation);
    if implementations.any(|it| matches!(it, Implementation::Image | Implementation::RealProgram)) {
        fingerprint.extend(machine_fingerprint());
        let cache = MountCache::new(inputs.view.clone());
        let mut hashed = BTreeSet::new();
        for guest in inputs.guests.iter().filter_map(|spec| GuestInputs::new(spec, &cache)) {
            if hashed.insert(guest.executables.clone()) {
                hasher.add_program(&guest.executables);
            }
            paths.extend(guest.paths);
        }
    }

    hasher.add_paths(&paths);
    let (hashes, details) = hasher.finish();
    fingerprint.extend(hashes);
    (fingerprint, details)
}
