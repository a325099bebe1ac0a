//! Applies `PATRONI_*` environment overrides (Patroni's documentation, "Environment Configuration
//! Settings").
//!
//! Unknown variables with this prefix are ignored unless they look like a typo, because Kubernetes
//! defines some for a service named `patroni` (`PATRONI_SERVICE_HOST`).

use std::collections::BTreeMap;
use std::sync::Arc;

use squall_host::{Diagnostic, Origin};
use squall_yaml::{YamlNode, YamlValue};

use super::tree;

/// The variable that holds the whole configuration when no file is given.
pub(super) const CONFIGURATION: &str = "PATRONI_CONFIGURATION";

/// Maximum edit distance at which an unknown variable counts as a typo.
const TYPO_DISTANCE_MAX: usize = 2;

/// First pseudo line number. Values from environment variables get line numbers from here up, to
/// distinguish them from values in the file.
const FIRST_LINE: u32 = 1 << 31;

/// Configuration keys that can be set through environment variables.
#[rustfmt::skip]
const KNOWN: &[&str] = &[
    "name", "scope", "namespace",
    "restapi.listen", "restapi.connect_address", "restapi.authentication.username",
    "restapi.authentication.password", "restapi.certfile", "restapi.keyfile", "restapi.cafile",
    "restapi.verify_client", "restapi.allowlist",
    "postgresql.listen", "postgresql.connect_address", "postgresql.proxy_address", "postgresql.config_dir",
    "postgresql.data_dir", "postgresql.pgpass", "postgresql.bin_dir",
    "postgresql.authentication.superuser.username", "postgresql.authentication.superuser.password",
    "postgresql.authentication.replication.username", "postgresql.authentication.replication.password",
    "postgresql.authentication.rewind.username", "postgresql.authentication.rewind.password",
    "etcd3.host", "etcd3.hosts", "etcd3.protocol", "etcd3.url", "etcd3.srv", "etcd3.proxy", "etcd3.cacert",
    "etcd3.cert", "etcd3.key", "etcd3.username", "etcd3.password",
    "etcd.host", "etcd.hosts", "etcd.protocol", "etcd.url", "etcd.srv", "etcd.proxy", "etcd.cacert", "etcd.cert",
    "etcd.key",
    "log.level", "log.traceback_level", "log.format", "log.dateformat", "log.dir",
    "consul.host", "consul.url", "zookeeper.hosts", "exhibitor.hosts", "kubernetes.labels", "kubernetes.namespace",
    "kubernetes.use_endpoints", "raft.self_addr", "citus.group", "citus.database",
];

/// Returns the variable for a key, such as `PATRONI_SUPERUSER_USERNAME` for
/// `postgresql.authentication.superuser.username`.
fn variable(path: &str) -> String {
    let path = path.trim_start_matches("postgresql.authentication.");
    let path = path.replace("authentication.", "").replace('.', "_");
    format!("PATRONI_{}", path.to_uppercase())
}

/// The environment variables applied to the configuration, indexed by pseudo line number, and any
/// misspelled variable names.
#[derive(Default)]
pub(super) struct EnvironmentOverrides {
    names: Vec<Arc<str>>,
    pub(super) typos: Vec<Diagnostic>,
}

impl EnvironmentOverrides {
    /// Applies the environment variables to the file's YAML tree.
    pub(super) fn apply(env: &BTreeMap<String, String>, root: &mut YamlNode) -> Self {
        let mut put = Self::default();
        let ours = env.range("PATRONI_".to_owned()..);
        let ours = ours.take_while(|(name, _)| name.starts_with("PATRONI_"));
        for (name, text) in ours.filter(|(name, text)| *name != CONFIGURATION && !text.is_empty()) {
            let node = YamlNode {
                line: FIRST_LINE + put.names.len() as u32,
                value: YamlValue::Text(text.clone()),
            };
            put.names.push(name.as_str().into());
            let known =
                KNOWN.iter().map(|path| (strsim::osa_distance(name, &variable(path)), *path));
            match known.min() {
                Some((0, path)) => tree::put(root, &path.split('.').collect::<Vec<_>>(), node),
                Some((..=TYPO_DISTANCE_MAX, path)) => {
                    let slip = Diagnostic::new(format!(
                        "the environment variable {name} is unknown to Patroni"
                    ));
                    put.typos.push(slip.help(format!("did you mean {}?", variable(path))));
                }
                // `PATRONI_<USER>_PASSWORD` defines a bootstrap user.
                _ => {
                    let user = name.strip_prefix("PATRONI_");
                    if let Some(user) = user.and_then(|name| name.strip_suffix("_PASSWORD")) {
                        tree::put(root, &["bootstrap", "users", user, "password"], node);
                    }
                }
            }
        }
        put
    }

    /// Maps a pseudo line number to its environment variable. File locations are returned
    /// unchanged.
    pub(super) fn origin(&self, origin: Origin) -> Origin {
        let variable = origin.line.checked_sub(FIRST_LINE);
        match variable.and_then(|index| self.names.get(index as usize)) {
            Some(name) => Origin::new(name.clone(), 0),
            None => origin,
        }
    }
}
