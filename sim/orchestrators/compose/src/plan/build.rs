//! Plans the builds that produce the image of a service, under tags that are Squall's own.
//!
//! A build is derived from the project that is simulated, so it has the same overrides, variables and
//! profiles.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::path::PathBuf;

use itertools::Itertools;
use serde_json::Value;
use squall_container::dockerfile::{ImageReference, image_references};
use squall_container::images::{BuildSecret, BuildStep, ComposeBuild, WantedImage};
use squall_container::{BaseDirectory, expand_home};
use squall_host::Diagnostics;

use crate::project::{ComposeProject, ComposeService, ServiceBuild, is_relative_context};

/// Maximum length of a chain of images that are built on each other.
const DEPTH_MAX: usize = 32;

/// The prefix of an additional context that is an image.
const IMAGE_CONTEXT: &str = "docker-image://";

/// Returns the image that a service is deployed with.
pub(super) fn wanted_image(project: &ComposeProject, service: &ComposeService) -> WantedImage {
    let reference = service.image_reference(&project.name);
    let versions = &project.versions;
    let is_versioned = versions.has_own_tags || versions.rebuilt_images.contains(&reference);

    let mut bases = Vec::from_iter(steps(project, service).into_iter().map(|(_, step)| step));
    let build = bases.pop().map(|image| ComposeBuild {
        directory: absolute(project, "."),
        project: project.name.clone(),
        bases,
        image,
        is_versioned,
    });
    WantedImage { reference, build, pull: service.pull_policy }
}

/// Fails if a build that an active service needs uses a path outside the project.
pub(super) fn check_paths(project: &ComposeProject) -> Result<(), Diagnostics> {
    if project.builds().all(|build| build.outside_paths.is_empty()) {
        return Ok(());
    }
    let builds = project.services.iter().flat_map(|service| steps(project, service));
    let builds = builds.map(|(build, _)| build).unique_by(|build| &build.service);
    Diagnostics::check(builds.flat_map(|build| build.outside_paths.clone()).collect())
}

/// Returns the builds for a service's image. Each follows those whose images it uses.
fn steps<'a>(
    project: &'a ComposeProject,
    service: &ComposeService,
) -> Vec<(&'a ServiceBuild, BuildStep)> {
    let first = builder_of(project, &service.image_reference(&project.name));
    let own = project.builds().find(|it| it.service == service.name && service.build.is_some());
    // Services often share one section through a YAML anchor.
    let is_shared = |own: &ServiceBuild| first.is_some_and(|first| has_same_section(first, own));

    let mut planner = BuildPlanner { project, visited: BTreeSet::new(), steps: Vec::new() };
    if let Some(build) = own.filter(|own| !is_shared(own)).or(first) {
        planner.add(build, 0);
    }
    planner.steps
}

struct BuildPlanner<'a> {
    project: &'a ComposeProject,
    visited: BTreeSet<&'a str>,
    steps: Vec<(&'a ServiceBuild, BuildStep)>,
}

impl<'a> BuildPlanner<'a> {
    /// Adds a build after its bases, and returns its tag. Returns `None` within a cycle, as for
    /// `image: postgres` with `FROM postgres`.
    fn add(&mut self, build: &'a ServiceBuild, depth: usize) -> Option<String> {
        if depth > DEPTH_MAX || !self.visited.insert(&build.service) {
            let added = self.steps.iter().find(|(_, step)| step.service == build.service);
            return added.map(|(_, step)| step.tag.clone());
        }
        let project = self.project;
        let local = |path: &str| {
            if is_relative_context(path) {
                absolute(project, path).display().to_string()
            } else if let Some(path) = expand_home(path) {
                // Compose must get the path that was checked.
                path.display().to_string()
            } else {
                path.to_owned()
            }
        };

        let mut base_tags = Vec::new();
        let mut keys = build.keys.clone();
        for (name, context) in &build.additional_contexts {
            let service = context.strip_prefix("service:");
            let base = project.builds().find(|other| Some(&*other.service) == service);
            base_tags.extend(base.and_then(|base| self.add(base, depth + 1)));

            let image = context.strip_prefix(IMAGE_CONTEXT).and_then(|it| builder_of(project, it));
            let built = image.and_then(|base| self.add(base, depth + 1));
            let context =
                built.map_or_else(|| local(context), |tag| format!("{IMAGE_CONTEXT}{tag}"));
            keys.entry("additional_contexts").or_insert(Value::Null)[name] = context.into();
        }

        let secrets = build.secrets.iter().map(|(name, secret)| match secret {
            BuildSecret::File(path) => (name.clone(), BuildSecret::File(local(path))),
            BuildSecret::Value(_) => (name.clone(), secret.clone()),
        });
        let mut step = BuildStep {
            service: build.service.clone(),
            tag: String::new(),
            context: local(&build.settings.context),
            dockerfile: build.settings.dockerfile.clone(),
            dockerfile_text: self
                .with_built_bases(build, depth)
                .or(build.inline_dockerfile.clone()),
            platform: build.platform.clone(),
            keys,
            secrets: BTreeMap::new(),
        };
        let tag = tag(&project.name, &step, &base_tags);
        step.tag.clone_from(&tag);
        step.secrets.extend(secrets);
        self.steps.push((build, step));
        Some(tag)
    }

    /// If a Dockerfile uses images that the project builds, adds those builds and returns its text with
    /// their tags. The names in the file would select the user's images, which may be outdated.
    fn with_built_bases(&mut self, build: &ServiceBuild, depth: usize) -> Option<String> {
        let project = self.project;
        let context = BaseDirectory::from_file(&project.file).inner(&build.settings.context);
        let file = || {
            let bytes =
                project.source.read_bytes(&context.resolve(&build.settings.dockerfile)).ok()?;
            Some(String::from_utf8_lossy(&bytes).trim_prefix("\u{feff}").to_owned())
        };
        let original = build.inline_dockerfile.clone().or_else(file)?;

        let mut text = original.clone();
        let references = image_references(&original, &build.settings.args);
        for ImageReference { name, span } in references.into_iter().rev() {
            if !build.additional_contexts.contains_key(&name)
                && let Some(base) = builder_of(project, &name)
                && base.image.as_ref().is_none_or(|image| build.image.as_ref() != Some(image))
                && let Some(tag) = self.add(base, depth + 1)
            {
                text.replace_range(span, &tag);
            }
        }
        (text != original).then_some(text)
    }
}

/// Returns the first build that produces `reference`, preferably of an active profile.
fn builder_of<'a>(project: &'a ComposeProject, reference: &str) -> Option<&'a ServiceBuild> {
    fn short(name: &str) -> &str {
        name.trim_prefix("docker.io/").trim_prefix("library/").trim_suffix(":latest")
    }
    let builders = project.builds().filter(|build| {
        // Compose v1 joins the parts of a default name with `_`.
        let defaults = ["-", "_"].map(|it| format!("{}{it}{}", project.name, build.service));
        let names = if build.image.is_some() { build.image.as_slice() } else { &defaults };
        names.iter().chain(&build.tags).any(|name| short(name) == short(reference))
    });
    builders.min_by_key(|build| !build.is_active)
}

fn has_same_section(one: &ServiceBuild, other: &ServiceBuild) -> bool {
    one.settings == other.settings
        && one.inline_dockerfile == other.inline_dockerfile
        && one.additional_contexts == other.additional_contexts
        && one.platform == other.platform
        && one.keys == other.keys
}

/// Returns a tag that differs between checkouts and variants, so that concurrent runs do not get each
/// other's images. It is the same after an edit of the sources, so that the engine keeps its cache.
fn tag(project: &str, step: &BuildStep, base_tags: &[String]) -> String {
    // The tag has no effect on a run, so the hash need not be stable between releases.
    let mut hasher = DefaultHasher::new();
    (format!("{step:?}"), base_tags).hash(&mut hasher);
    let name = format!("{project}-{}", step.service).to_lowercase();
    let name =
        name.split(|it: char| !it.is_ascii_alphanumeric()).filter(|it| !it.is_empty()).join("-");
    format!("squall-built/{name}:{:016x}", hasher.finish())
}

/// Resolves a path that is relative to the Compose file.
fn absolute(project: &ComposeProject, path: &str) -> PathBuf {
    let path = project.source.find(&BaseDirectory::from_file(&project.file).resolve(path));
    let path = std::path::absolute(&path).unwrap_or(path);
    // This removes `..`, so that the tag does not depend on the working directory.
    BaseDirectory::from_file("/").resolve(path.to_string_lossy().trim_prefix("/")).into()
}
