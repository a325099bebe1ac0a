//! Configurations for tests.

use squall_host::launch::MountedFile;
use squall_host::{Files, ProcessSpec};

use super::Config;

/// Parses a `patroni.yml` that must be valid.
pub(crate) fn config(text: &str) -> Config {
    let file = MountedFile { shown_as: "f".into(), content: text.into() };
    let launch = ProcessSpec {
        args: vec!["f".to_owned()],
        files: Files::mounted([("f".to_owned(), file)].into()),
        ..ProcessSpec::default()
    };
    Config::read(&launch).unwrap_or_else(|wrong| panic!("{wrong}"))
}
