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

use super::binds::{self, BindCopies, COPY_BYTES_MAX, copy_recursive};
use super::{ComposeStack, StackError, entries, image, mounts, set_label, target};

/// The prefix of the labels that have the source of a bind mount, or nothing if it is missing. The mount's target
/// follows. A copy has the same path in all versions, so only this label makes Compose replace its containers.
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

        update_copies(&self.binds, &old, &new)?;
        self.set_current(new)?;
        let is_selected = |name: &String| services.is_empty() || services.contains(name);
        self.replicas.lock().retain(|name, _| !is_selected(name));

        let scope = if services.is_empty() { "--remove-orphans" } else { "--no-deps" };
        self.run_up(&["--detach", scope], &Vec::from_iter(services.iter().map(String::as_str)))
            .await
    }

    /// Pulls the images of a version, and refers to the built ones by their ids.
    pub(super) async fn obtain_images(
        &self,
        docker: &Docker,
        root: &mut Value,
        plan: &ComposePlan,
    ) -> Result<(), StackError> {
        self.set_current(root.clone())?;
        for (name, service) in entries(root, "services") {
            let is_built =
                plan.services.iter().any(|it| it.name == *name && it.wanted_image.build.is_some());
            let image = image(service).unwrap_or_default();
            match docker.inspect_image(&image, None::<InspectImageOptions>).await {
                Ok(found) if is_built => service["image"] = found.id.unwrap_or(image).into(),
                Ok(_) => {}
                Err(_) => self.run_compose(["pull", name]).await?,
            }
        }
        Ok(())
    }
}

/// Gives the services of the last plan their planned images, and the bind mounts of the first version with the same contents.
pub(super) fn reuse_unchanged_sources(root: &mut Value, plans: &[&ComposePlan]) {
    for (name, service) in entries(root, "services") {
        let mut versions =
            plans.iter().map(|plan| plan.services.iter().find(|it| it.name == *name));
        let Some(planned) = versions.next_back().flatten() else { continue };
        if let Some(image) = &planned.image {
            service["image"] = image.value.as_str().into();
        }

        let mut labels = Vec::new();
        for mount in mounts(service) {
            let target = target(mount).unwrap_or_default();
            let is_relative = |source: &MountSource| matches!(source, MountSource::Path(path) if path.starts_with('.'));
            let source = if let Some(own) = planned.launch.binds.get(&target) {
                let mut earlier =
                    versions.clone().flatten().filter_map(|it| it.launch.binds.get(&target));
                let source = earlier.find(|it| have_same_files(it, own)).unwrap_or(own);
                binds::set_source(mount, source);
                source.display().to_string()
            } else if planned.mounts.iter().any(|it| {
                it.value.target.trim_end_matches('/') == target && is_relative(&it.value.source)
            }) {
                String::new()
            } else {
                continue;
            };
            labels.push((format!("{SOURCE_LABEL}{target}"), source));
        }
        for (label, source) in labels {
            set_label(service, &label, source);
        }
    }
}

/// Makes Compose replace the containers whose revision changes, although their files are the same.
pub(super) fn label_revisions(root: &mut Value, plan: &ComposePlan) {
    for (name, service) in entries(root, "services") {
        if let Some(planned) = plan.services.iter().find(|it| it.name == *name) {
            set_label(service, "dev.squall.revision", planned.revision.to_string());
        }
    }
}

/// Updates the copies that a service mounts in both the `old` and the `new` Compose file.
fn update_copies(copies: &BindCopies, old: &Value, new: &Value) -> Result<(), StackError> {
    for (name, service) in new["services"].as_object().into_iter().flatten() {
        let previous = &old["services"][name];
        for mount in service["volumes"].as_array().into_iter().flatten() {
            let label = format!("{SOURCE_LABEL}{}", target(mount).unwrap_or_default());
            let Some(copy) = copies.copy_path(mount) else { continue };
            let mut earlier = previous["volumes"].as_array().into_iter().flatten();
            if let [Some(from), Some(to)] =
                [previous, service].map(|it| it["labels"][&label].as_str())
                && earlier.any(|it| copies.copy_path(it).as_ref() == Some(&copy))
            {
                let path = |source: &str| match source {
                    "" => copies.empty_directory(),
                    _ => Ok(PathBuf::from(source)),
                };
                update_copy(copies, &path(from)?, &path(to)?, &copy)?;
            }
        }
    }
    Ok(())
}

/// Applies the differences between two versions of a bind mount to its copy. What containers have written elsewhere remains.
fn update_copy(copies: &BindCopies, old: &Path, new: &Path, copy: &Path) -> Result<(), StackError> {
    for path in changed_files(old, new) {
        let [source, target] =
            [new, copy].map(|root| PathBuf::from_iter(root.join(&path).components()));
        // A container may have replaced a directory with a symlink.
        if target
            .ancestors()
            .skip(1)
            .take_while(|it| copies.contains(it))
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

#[cfg(test)]
mod tests {
    use std::fs;

    use super::super::source;
    use super::super::tests::{parse, plan};
    use super::*;

    #[test]
    fn changed_file_in_a_shared_copy_replaces_its_reader() {
        let [old, new, run] = [(); 3].map(|()| tempfile::tempdir().unwrap());
        let files = [(&old, "old"), (&new, "new")].map(|(directory, text)| {
            fs::write(directory.path().join("settings"), text).unwrap();
            "services: {api: {image: a, volumes: ['@:/app']}, proxy: {image: b, volumes: ['@/settings:/x:ro']}}"
                .replace('@', &directory.path().display().to_string())
        });
        let plans = files.each_ref().map(|it| plan(it));
        let mut copies = BindCopies::new(run.path());
        let [before, mut after] = [0, 1].map(|index| {
            let mut root = parse(&files[index]);
            reuse_unchanged_sources(&mut root, &plans.each_ref()[..=index]);
            copies.redirect(&mut root).unwrap();
            root
        });
        let proxy = after["services"]["proxy"].clone();
        assert_ne!(proxy, before["services"]["proxy"]);

        // Only the proxy is deployed.
        after["services"]["api"] = before["services"]["api"].clone();
        update_copies(&copies, &before, &after).unwrap();
        assert_eq!(fs::read_to_string(source(&proxy["volumes"][0]).unwrap()).unwrap(), "new");
    }
}
