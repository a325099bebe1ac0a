//! Deploys other versions of a project with `compose up`.
//!
//! Compose replaces a container if the path of a bind mount or the name of a built image changes, and those differ for
//! each version's directory. The files are therefore rewritten so that only their contents decide.

use std::path::{Path, PathBuf};

use bollard::Docker;
use bollard::query_parameters::InspectImageOptions;
use serde_json::Value;
use squall_compose::MountSource;
use squall_compose::plan::{ComposePlan, changed_files, have_same_files};

use super::binds::{self, COPY_BYTES_MAX, copy_recursive};
use super::{BUILT, ComposeStack, StackError, entries, image, mounts, set_label, target};

/// The prefix of the labels that have the source of a copied bind mount. The mount's target follows.
const SOURCE_LABEL: &str = "dev.squall.source.";

impl ComposeStack {
    /// Deploys the version with this index to `services` or, without any, to the whole project.
    pub(crate) async fn apply(&self, index: usize, services: &[String]) -> Result<(), StackError> {
        let old = self.current.lock().clone();
        let mut new = self.versions[index].clone();
        if !services.is_empty() {
            let selected = std::mem::replace(&mut new["services"], old["services"].clone());
            for (name, service) in
                selected.as_object().into_iter().flatten().filter(|(it, _)| services.contains(it))
            {
                new["services"][name] = service.clone();
            }
        }
        // Volumes and networks outlive the services that use them.
        for kind in ["volumes", "networks"] {
            for (name, resource) in old[kind].as_object().into_iter().flatten() {
                new[kind][name] = resource.clone();
            }
        }

        for (name, service) in entries(&mut new, "services") {
            for (label, source) in entries(service, "labels") {
                if let Some((target, path)) = label.strip_prefix(SOURCE_LABEL).zip(source.as_str())
                    && let Some(previous) = old["services"][name]["labels"][label].as_str()
                    && let Some(copy) = self.binds.writable_copy(name, target)
                {
                    update_copy(Path::new(previous), Path::new(path), copy)?;
                }
            }
        }
        self.set_current(new)?;
        let is_selected = |name: &String| services.is_empty() || services.contains(name);
        self.replicas.lock().retain(|name, _| !is_selected(name));

        let scope = if services.is_empty() { "--remove-orphans" } else { "--no-deps" };
        self.run_up(&["--detach", scope], &Vec::from_iter(services.iter().map(String::as_str)))
            .await
    }

    /// Gives the services of the last plan their planned images, and the bind mounts of the first version with the same contents.
    pub(super) fn reuse_unchanged_sources(
        &self,
        root: &mut Value,
        plans: &[&ComposePlan],
    ) -> Result<(), StackError> {
        for (name, service) in entries(root, "services") {
            let mut versions =
                plans.iter().map(|plan| plan.services.iter().find(|it| it.name == *name));
            let Some(planned) = versions.next_back().flatten() else { continue };
            if let (None, Some(image)) = (&planned.build, &planned.image) {
                service.as_object_mut().and_then(|keys| keys.remove("build"));
                service["image"] = image.value.as_str().into();
            }

            let mut labels = Vec::new();
            for mount in mounts(service) {
                let target = target(mount).unwrap_or_default();
                let is_relative = |source: &MountSource| matches!(source, MountSource::Path(path) if path.starts_with('.'));
                let source: PathBuf = if let Some(own) = planned.launch.binds.get(&target) {
                    let mut earlier =
                        versions.clone().flatten().filter_map(|it| it.launch.binds.get(&target));
                    let source = earlier.find(|it| have_same_files(it, own)).unwrap_or(own);
                    binds::set_source(mount, source);
                    source.clone()
                } else if planned.mounts.iter().any(|it| {
                    it.value.target.trim_end_matches('/') == target && is_relative(&it.value.source)
                }) {
                    self.binds.empty_directory()?
                } else {
                    continue;
                };
                if !binds::is_read_only(mount) {
                    labels.push((format!("{SOURCE_LABEL}{target}"), source.display().to_string()));
                }
            }
            for (label, source) in labels {
                set_label(service, &label, source);
            }
        }
        Ok(())
    }

    /// Builds or pulls the images of a version, and refers to the built ones by their ids.
    pub(super) async fn obtain_images(
        &self,
        docker: &Docker,
        root: &mut Value,
        number: usize,
        builds: bool,
    ) -> Result<(), StackError> {
        let is_built = |image: &String| image.starts_with(BUILT);
        for (_, service) in entries(root, "services") {
            if let Some(image) = image(service).filter(is_built) {
                service["image"] = format!("{image}:version-{number}").into();
            }
        }
        self.set_current(root.clone())?;
        if builds && entries(root, "services").any(|(_, it)| it.get("build").is_some()) {
            self.run_compose(["build"]).await?;
        }

        for (name, service) in entries(root, "services") {
            let image = image(service).unwrap_or_default();
            match docker.inspect_image(&image, None::<InspectImageOptions>).await {
                Ok(found) if is_built(&image) => {
                    service.as_object_mut().and_then(|keys| keys.remove("build"));
                    service["image"] = found.id.unwrap_or(image).into();
                }
                Ok(_) => {}
                Err(_) => self.run_compose(["pull", name]).await?,
            }
        }
        Ok(())
    }
}

/// Applies the differences between two versions of a bind mount to its copy. What containers have written elsewhere remains.
fn update_copy(old: &Path, new: &Path, copy: &Path) -> Result<(), StackError> {
    for path in changed_files(old, new) {
        let [source, target] =
            [new, copy].map(|root| PathBuf::from_iter(root.join(&path).components()));
        // A container may have replaced a directory with a symlink.
        if target
            .ancestors()
            .skip(1)
            .take_while(|it| it.starts_with(copy))
            .any(|it| it.is_symlink() || !it.is_dir())
        {
            continue;
        }

        let _ = std::fs::remove_file(&target).or_else(|_| std::fs::remove_dir_all(&target));
        if source.symlink_metadata().is_ok() {
            let mut left = COPY_BYTES_MAX;
            copy_recursive(&source, &target, &mut left).map_err(StackError::for_path(&source))?;
        }
    }
    Ok(())
}
