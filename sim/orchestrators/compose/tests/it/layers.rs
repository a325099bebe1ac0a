//! Merging several Compose files into one project.

use std::collections::BTreeMap;

use squall_compose::{
    self as compose, ComposeOptions, ComposeProject, ComposeService, MountSource,
};

const FILE: &str = "tests/fixtures/layers/docker-compose.yml";

fn service<'p>(project: &'p ComposeProject, name: &str) -> &'p ComposeService {
    let mut services = project.services.iter();
    services.find(|service| service.name == name).unwrap()
}

fn environment(pairs: &[(&str, &str)]) -> BTreeMap<String, String> {
    let entries = pairs.iter();
    entries.map(|(k, v)| ((*k).to_owned(), (*v).to_owned())).collect()
}

#[test]
fn later_files_override_earlier_ones() {
    let project = compose::read(FILE, &ComposeOptions::default()).unwrap_or_else(|d| panic!("{d}"));
    let api = service(&project, "api");
    let expected = [("FROM_BASE", "1"), ("KEPT", "yes"), ("PORT", "3")];
    assert_eq!(api.environment, environment(&expected));
    let command = api.command.as_ref().unwrap();
    assert_eq!(command.value, ["run"]);
    assert_eq!(command.origin.to_string(), "tests/fixtures/layers/docker-compose.override.yml:4");
    let mounts = api.mounts.iter().map(|mount| match &mount.value.source {
        MountSource::Path(path) => format!("{path} at {}", mount.value.target),
        other => panic!("{other:?}"),
    });
    assert_eq!(
        Vec::from_iter(mounts),
        ["./common/./base.txt at /etc/base.txt", "./b.txt at /etc/a.txt", "./b.txt at /etc/b.txt"]
    );
    // `extends` is resolved before override files are merged.
    let expected = [("FROM_BASE", "1"), ("KEPT", "yes"), ("PORT", "2")];
    assert_eq!(service(&project, "second").environment, environment(&expected));
    let expected = environment(&[("FROM_FILE", "1")]);
    assert_eq!(service(&project, "more").environment, expected);
}

#[test]
fn scenario_overrides_compose_file_and_errors_point_to_the_scenario() {
    let with_override = |text: &str| ComposeOptions {
        inline_override: Some(("scenario.yaml".into(), squall_yaml::parse("", text).unwrap())),
        ..ComposeOptions::default()
    };
    let text = "\n\nservices: {api: {environment: {PORT: 4}}}";
    let project = compose::read(FILE, &with_override(text)).unwrap();
    assert_eq!(service(&project, "api").environment["PORT"], "4");
    let invalid = "\n\nservices: {api: {imagee: x}}";
    let error = compose::read(FILE, &with_override(invalid)).unwrap_err().to_string();
    assert!(error.starts_with("scenario.yaml:3: services.api.imagee: unknown key"), "{error}");
}

#[test]
fn extends_cycle_is_rejected() {
    let text = "services:\n  a: {extends: b}\n  b: {extends: a}\n";
    let read = compose::read_text("f.yml", text, &BTreeMap::new(), &ComposeOptions::default());
    let error = read.unwrap_err().to_string();
    assert!(error.contains("extends itself"), "{error}");
}
