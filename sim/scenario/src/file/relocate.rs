//! Adapts the relative paths of a scenario that is saved in another directory.

use std::path::{Component, Path, PathBuf};

use squall_container::{ProjectBoundary, RUN};
use squall_fault::{CURRENT_VERSION, Fault};
use squall_yaml::{YamlKey, YamlNode, YamlValue};

use super::{DocumentSource, Scenario, StepAction};

/// Rewrites the paths in a scenario from the file `from`, so that they resolve from the file `to`.
pub fn relocate(scenario: &mut Scenario, from: &Path, to: &Path) {
    if real_directory(from) == real_directory(to) {
        return;
    }
    let rebase = |path: &mut String| *path = rebase_path(path, from, to);
    let rebase_version = |version: &mut String| {
        if version != CURRENT_VERSION && directory(from).join(&version).is_dir() {
            rebase(version);
        }
    };

    let examples = scenario.default_experiments.iter_mut().flat_map(|it| &mut it.requests);
    for example in examples.filter(|it| directory(from).join(&it.value).is_file()) {
        rebase(&mut example.value);
    }

    let system = &mut scenario.system;
    system.version.iter_mut().for_each(|version| rebase_version(&mut version.value));
    for path in system.manifests.paths_mut().into_iter().chain(&mut system.images) {
        rebase(&mut path.value);
    }
    let guests = system.implementations.values_mut().filter(|program| program.name.value == RUN);
    for settings in guests.filter_map(|program| program.settings.as_mut()) {
        add_base(settings);
        for_each_text(settings, &["base"], &rebase);
    }
    if let Some(over) = &mut system.over {
        // Its other paths are relative to the first Compose file.
        for_each_text(over, &["include"], &rebase);
        for key in ["path", "env_file", "project_directory"] {
            for_each_text(over, &["include", key], &rebase);
        }
        for_each_text(over, &["services", "*", "extends", "file"], &rebase);
    }
    for step in scenario.phases.iter_mut().flat_map(|phase| &mut phase.steps) {
        if let StepAction::Chaos(applied) = &mut step.action
            && let DocumentSource::File(path) = &mut applied.source
        {
            rebase(&mut path.value);
        }
        if let StepAction::Fault(Fault::Deploy(deployment), _) = &mut step.action {
            deployment.files.iter_mut().chain(&mut deployment.values).for_each(rebase);
            deployment.version.iter_mut().for_each(rebase_version);
        }
    }
}

/// Rewrites a path in the file `from` so that it resolves from the file `to`. The result is
/// relative if both files are in the same project, so that they can be committed together.
pub fn rebase_path(named: &str, from: &Path, to: &Path) -> String {
    let source = real_directory(from);
    let target = real_directory(to);
    if source == target || Path::new(named).is_absolute() {
        return named.to_owned();
    }
    // Compose resolves `..` without following symlinks.
    let has_symlinks = directory(to).ancestors().any(Path::is_symlink);
    let base = if has_symlinks || !target.starts_with(ProjectBoundary::new(&source, &[]).root()) {
        source
    } else {
        let common = source.iter().zip(&target).take_while(|(a, b)| a == b).count();
        let up = target.components().skip(common).map(|_| Component::ParentDir);
        up.chain(source.components().skip(common)).collect()
    };
    base.join(named).components().collect::<PathBuf>().display().to_string()
}

/// Returns the root of the project of `from`, if a scenario at `to` needs `--allow-path` for it.
pub fn required_permission(from: &Path, to: &Path) -> Option<PathBuf> {
    let [original, relocated] = [from, to].map(|file| ProjectBoundary::new(directory(file), &[]));
    let is_allowed =
        relocated.root() == original.root() || relocated.check(original.root()).is_ok();
    (!is_allowed).then(|| original.root().to_owned())
}

fn directory(file: &Path) -> &Path {
    file.parent().filter(|path| !path.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

fn real_directory(file: &Path) -> PathBuf {
    directory(file).canonicalize().unwrap_or_else(|_| directory(file).to_owned())
}

/// Adds the default `base` to a guest's settings, unless they have one.
fn add_base(settings: &mut YamlNode) {
    let line = settings.line;
    let entry =
        |key: &str, value| (YamlKey { line, text: key.to_owned() }, YamlNode { line, value });
    if let YamlValue::List(_) = settings.value {
        settings.value = YamlValue::Map(vec![entry("command", settings.value.clone())]);
    }
    if settings.get("base").is_none()
        && let YamlValue::Map(entries) = &mut settings.value
    {
        entries.push(entry("base", YamlValue::Text(".".to_owned())));
    }
}

/// Calls `change` for each string under the keys `path`, where `*` matches any key. Applies to
/// every item of a list.
fn for_each_text(node: &mut YamlNode, path: &[&str], change: &impl Fn(&mut String)) {
    match (&mut node.value, path) {
        (YamlValue::Text(text), []) => change(text),
        (YamlValue::List(items), _) => {
            items.iter_mut().for_each(|item| for_each_text(item, path, change));
        }
        (YamlValue::Map(entries), [first, rest @ ..]) => {
            let entries = entries.iter_mut().filter(|(key, _)| ["*", &key.text].contains(first));
            entries.for_each(|(_, value)| for_each_text(value, rest, change));
        }
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use crate::file::write::write;

    use super::*;

    #[test]
    fn every_relative_path_is_rebased() {
        let project = tempfile::tempdir().unwrap();
        let root = project.path().canonicalize().unwrap();
        for directory in [".git", "a", "b"] {
            std::fs::create_dir(root.join(directory)).unwrap();
        }
        let text = |prefix: &str, short: &str, base: &str| {
            format!(
                "scenario: x
system:
  compose: [{prefix}c.yml, /etc/c.yml]
  images: [{prefix}app.tar]
  override:
    include: [{prefix}i.yml, {{path: [{prefix}j.yml]}}]
    services: {{api: {{extends: {{file: {prefix}e.yml, service: e}}, volumes: ['./v:/v']}}}}
  use: {{api: {{run: {short}}}, db: {{run: {{command: [db], workdir: w, base: {base}}}}}}}
phases: [{{phase: p, for: 1s, steps: [{{chaos: {prefix}chaos.yaml}}]}}]"
            )
        };
        let read = |text: String| Scenario::read("x.yaml".into(), &text).unwrap();
        let mut scenario = read(text("", "[api]", "db"));
        relocate(&mut scenario, &root.join("a/x.yaml"), &root.join("b/y.yaml"));
        let expected = read(text("../a/", "{command: [api], base: ../a}", "../a/db"));
        assert_eq!(write(&scenario, ""), write(&expected, ""));
    }
}
