//! Helpers for unit tests.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use squall_host::ProcessSpec;
use squall_host::injected_bugs::InjectedBugs;
use squall_host::launch::{Files, MountedFile};
use squall_host::output::{OutputDriver, StandardOutput};

use crate::backend::Backend;
use crate::config::{self, Config};
use crate::log::ProxyLogger;

#[derive(Clone, Default)]
pub(crate) struct Lines(Arc<Mutex<Vec<String>>>);

impl OutputDriver for Lines {
    fn line(&self, line: &str) {
        self.0.lock().unwrap().push(line.to_owned());
    }
}

impl Lines {
    /// Returns the log lines, without their duplicates on stderr.
    pub(crate) fn log(&self) -> Vec<String> {
        let lines = self.0.lock().unwrap();
        lines.iter().filter(|line| !line.starts_with('[')).cloned().collect()
    }
}

pub(crate) fn launch(text: &str) -> ProcessSpec {
    let file = MountedFile { shown_as: "haproxy.cfg".into(), content: text.into() };
    ProcessSpec {
        args: vec!["-f".to_owned(), "/haproxy.cfg".to_owned()],
        env: BTreeMap::new(),
        files: Files::mounted(BTreeMap::from([("/haproxy.cfg".to_owned(), file)])),
        ..ProcessSpec::default()
    }
}

pub(crate) fn config(text: &str) -> Config {
    match config::load(&launch(text), &["/haproxy.cfg".to_owned()]) {
        Ok((config, _)) => config,
        Err(diagnostics) => panic!("{diagnostics}"),
    }
}

/// Builds the first backend of a configuration and returns it with its captured log.
pub(crate) fn backend(text: &str) -> (Arc<Backend>, Lines) {
    let text = format!("global\n log stdout format raw local0\n{text}frontend f\n bind :1\n");
    let config = config(&text);
    let lines = Lines::default();
    let proxy = config.proxies.into_iter().find(|proxy| proxy.section.has_servers());
    let proxy = Arc::new(proxy.expect("the test's configuration has a backend"));
    let log =
        ProxyLogger::new(StandardOutput::new(lines.clone()), config.global.logs.targets, "haproxy");
    (Backend::new(proxy, log, 1, &InjectedBugs::default()), lines)
}
