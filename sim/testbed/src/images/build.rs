//! Builds an image from a generated Compose file, which has only the planned `build` sections.
//!
//! Compose reads none of the project's Compose files, and its environment has none of the scenario's
//! variables. It therefore builds what planning has checked.

use std::ffi::OsString;
use std::path::Path;
use std::{fs, io};

use serde_json::{Value, json};
use squall_container::images::{BuildSecret, BuildStep, ComposeBuild, ImageUnavailable};
use squall_image::{BuildInput, BuildSession, ImageError, ImageFinder, UnpackedImage};

use super::context;
use super::error::unavailable;

/// Builds and unpacks an image. Returns `None` without an engine that has Compose.
pub(super) fn run(
    finder: &ImageFinder,
    build: &ComposeBuild,
) -> Result<Option<UnpackedImage>, ImageUnavailable> {
    let Some(session) = finder.begin_build(&build.image.tag).map_err(unavailable)? else {
        return Ok(None);
    };
    run_steps(&session, build)?;

    let missing =
        || format!("the build of {} did not add its image to the engine", build.image.service);
    let image = session.finish().map_err(unavailable)?;
    image.map(Some).ok_or_else(|| ImageUnavailable::Broken(missing()))
}

/// Builds the images of all versions of a plan with Docker, and leaves them there under their tags.
#[cfg(feature = "docker")]
pub(crate) fn build_on_docker(plan: &squall_scenario::ScenarioPlan) -> Result<(), String> {
    let is_replaced = |name: &str| plan.image_replacements.iter().any(|it| it.unit == name);
    let services = plan.all_versions().filter_map(|it| it.compose()).flat_map(|it| &it.services);
    let services = services.filter(|it| !plan.permissions.forbids_builds && !is_replaced(&it.name));
    let builds = services.filter_map(|it| it.wanted_image.build.as_ref());
    // Concurrent runs take the locks of the tags in the same order.
    let builds = std::collections::BTreeMap::from_iter(builds.map(|it| (&it.image.tag, it)));
    if builds.is_empty() {
        return Ok(());
    }

    let store = super::cache::store().map_err(|error| error.to_string())?;
    let finder = ImageFinder::new(store, Vec::new()).with_engines(vec!["docker".into()]);
    // A build removes the old tags of its service, except those that a session has locked.
    let mut sessions = Vec::new();
    for build in builds.into_values() {
        let session = finder.begin_build(&build.image.tag).map_err(|error| error.to_string())?;
        let session = session.ok_or_else(|| {
            format!(
                "cannot build `{}`: install the `docker` command and Compose, and check that the \
                 daemon is running and that you have permission to use it",
                build.image.service
            )
        })?;
        run_steps(&session, build).map_err(
            |(ImageUnavailable::Absent(reason) | ImageUnavailable::Broken(reason))| reason,
        )?;
        sessions.push(session);
    }
    Ok(())
}

/// Builds an image after its bases.
fn run_steps(session: &BuildSession<'_>, build: &ComposeBuild) -> Result<(), ImageUnavailable> {
    let mut file =
        ComposeFile { root: json!({}), env: squall_compose::inherited_environment().collect() };
    for (index, step) in build.bases.iter().chain([&build.image]).enumerate() {
        let scratch = session.scratch().join(index.to_string());
        let added = file.add(step, &scratch);
        added.map_err(|reason| unavailable(ImageError::File { path: scratch, reason }))?;

        let built = session.build(&BuildInput {
            // Compose must not interpolate the values again.
            file: &escaped(&file.root).to_string(),
            directory: &build.directory,
            project: &build.project,
            service: &step.service,
            tag: &step.tag,
            env: &file.env,
        });
        built.map_err(|error| {
            ImageUnavailable::Broken(format!(
                "{error}\nfix the build, or pass `--no-build` to run an existing image"
            ))
        })?;
    }
    Ok(())
}

/// A Compose file, and the environment in which it is built.
struct ComposeFile {
    root: Value,
    env: Vec<(OsString, OsString)>,
}

impl ComposeFile {
    /// Adds a service. Writes the files that it needs to a new directory, `scratch`.
    fn add(&mut self, step: &BuildStep, scratch: &Path) -> io::Result<()> {
        fs::create_dir(scratch)?;
        let mut section = Value::from(step.keys.clone());
        let context = Path::new(&step.context);
        let copy = scratch.join("context");
        let is_copied = context.is_absolute()
            && context::copy_without_outputs(context, &step.dockerfile, &copy);
        section["context"] = json!(if is_copied { &copy } else { context }.to_string_lossy());

        let original = context.join(&step.dockerfile);
        let (key, dockerfile) = match &step.dockerfile_text {
            // A remote context cannot have a local Dockerfile.
            Some(text) if !context.is_absolute() => ("dockerfile_inline", text.clone()),
            Some(text) => {
                let path = scratch.join("Dockerfile");
                fs::write(&path, text)?;
                let rules = original.with_added_extension("dockerignore");
                // Planning has not checked this file against the project's boundary.
                if rules.is_symlink() {
                    return Err(io::Error::other(format!(
                        "{} must not be a symlink",
                        rules.display()
                    )));
                } else if rules.is_file() {
                    fs::copy(rules, path.with_added_extension("dockerignore"))?;
                }
                ("dockerfile", path.display().to_string())
            }
            // The path may lead out of the context.
            None if is_copied
                && !copy
                    .join(&step.dockerfile)
                    .canonicalize()
                    .is_ok_and(|it| it.starts_with(&copy)) =>
            {
                ("dockerfile", original.display().to_string())
            }
            None => ("dockerfile", step.dockerfile.clone()),
        };
        section[key] = dockerfile.into();

        for (name, secret) in &step.secrets {
            self.root["secrets"][name] = match secret {
                BuildSecret::File(path) => json!({"file": path}),
                // The project must not choose the name, which could be `DOCKER_HOST`.
                BuildSecret::Value(value) => {
                    let variable = format!("SQUALL_BUILD_SECRET_{}", self.env.len());
                    self.env.push((variable.clone().into(), value.into()));
                    json!({"environment": variable})
                }
            };
        }

        let service = &mut self.root["services"][&step.service];
        *service = json!({"image": step.tag, "build": section});
        if let Some(platform) = &step.platform {
            service["platform"] = json!(platform);
        }
        Ok(())
    }
}

/// Doubles each `$` in the strings of a value.
fn escaped(value: &Value) -> Value {
    match value {
        Value::String(text) => text.replace('$', "$$").into(),
        Value::Array(items) => items.iter().map(escaped).collect(),
        Value::Object(entries) => entries.iter().map(|(key, it)| (key, escaped(it))).collect(),
        _ => value.clone(),
    }
}
