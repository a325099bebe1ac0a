//! Lists the ports, host names and paths at which a system may serve HTTP, from its manifests.

mod compose;
mod kubernetes;

use std::time::Duration;

use squall_scenario::file::HttpUrl;
use squall_scenario::{PlannedSystem, ScenarioPlan};

const ENTRY_POINTS_MAX: usize = 24;

/// Maximum number of declared paths per entry point.
const PATHS_MAX: usize = 8;

/// Conventional health check paths, which are tried after the declared paths.
const COMMON_PATHS: [&str; 6] =
    ["/health", "/healthz", "/ready", "/api/health", "/actuator/health", "/up"];

/// A server that a client can connect to.
#[derive(Clone, Debug)]
pub(crate) struct EntryPoint {
    /// The URL without a path.
    pub(crate) origin: String,
    /// The `Host` header that a proxy routes by.
    pub(crate) host: Option<String>,
    /// The names of the service inside the system.
    pub(crate) names: Vec<String>,
    /// The port on which the server listens.
    pub(crate) target_port: u16,
    /// The paths to try, the most promising first. Never empty.
    pub(crate) paths: Vec<String>,
    /// The paths of the user's examples that are certain to be meant for this entry point.
    pub(crate) examples: Vec<String>,
    /// Whether this is tried only if no external entry point works.
    pub(crate) is_internal: bool,
}

/// A proxy's routing rule.
struct ProxyRoute {
    host: Option<String>,
    prefix: String,
}

/// Returns the entry points, those closest to a user first.
pub(crate) fn entry_points(plan: &ScenarioPlan) -> Vec<EntryPoint> {
    let found = match &plan.cluster {
        PlannedSystem::Compose(system) => compose::entry_points(system),
        PlannedSystem::Kubernetes(system, _) => kubernetes::entry_points(system),
    };
    let mut entries: Vec<EntryPoint> = Vec::new();
    for entry in found {
        let is_same = |other: &EntryPoint| other.origin == entry.origin && other.host == entry.host;
        match entries.iter().position(is_same) {
            Some(index) => entries[index].paths.extend(entry.paths),
            None => entries.push(entry),
        }
    }
    entries.retain(|entry| entry.host.as_ref().is_none_or(|host| is_literal(plan, host)));
    entries.truncate(ENTRY_POINTS_MAX);
    for entry in &mut entries {
        let declared = std::mem::take(&mut entry.paths).into_iter();
        let declared = declared.filter(|path| is_valid_path(plan, path));
        let common = ["/"].into_iter().chain(COMMON_PATHS).map(str::to_owned);
        for path in declared {
            if entry.paths.len() < PATHS_MAX && !entry.paths.contains(&path) {
                entry.paths.push(path);
            }
        }
        let common = Vec::from_iter(common.filter(|path| !entry.paths.contains(path)));
        entry.paths.extend(common);
    }
    entries
}

/// Returns the longest startup time that a health check or a probe allows.
pub(crate) fn declared_startup(plan: &ScenarioPlan) -> Duration {
    match &plan.cluster {
        PlannedSystem::Compose(system) => compose::declared_startup(system),
        PlannedSystem::Kubernetes(system, _) => kubernetes::declared_startup(system),
    }
}

/// Returns true if a scenario can contain `path` unchanged.
pub(crate) fn is_valid_path(plan: &ScenarioPlan, path: &str) -> bool {
    path.starts_with('/')
        && is_literal(plan, path)
        && HttpUrl::parse(&format!("http://localhost{path}")).is_ok()
}

/// Returns false for text with a variable, a wildcard or a secret.
fn is_literal(plan: &ScenarioPlan, text: &str) -> bool {
    text.chars().all(|c| c.is_ascii_graphic() && !"$*{}^\\\"'".contains(c))
        && !plan.secrets.has_credential(text)
}

impl EntryPoint {
    /// Creates an external entry point.
    pub(crate) fn new(address: &str, port: u16, target_port: u16, paths: Vec<String>) -> Self {
        let scheme = if [443, 8443].contains(&target_port) { "https" } else { "http" };
        let paths = std::iter::once("/".to_owned()).chain(paths).collect();
        let origin = format!("{scheme}://{address}:{port}");
        Self {
            origin,
            host: None,
            names: Vec::new(),
            target_port,
            paths,
            examples: Vec::new(),
            is_internal: false,
        }
    }

    /// Returns this entry point as seen through a route, whose backend serves `backend_paths`.
    fn with_route(&self, route: &ProxyRoute, backend_paths: &[String]) -> Self {
        let prefix = route.prefix.trim_end_matches('/');
        // The proxy may or may not remove the prefix.
        let paths = backend_paths.iter().flat_map(|path| [path.clone(), format!("{prefix}{path}")]);
        let paths = std::iter::once(route.prefix.clone()).chain(paths).collect();
        Self { host: route.host.clone(), paths, ..self.clone() }
    }
}

/// Returns the paths of the URLs in a command such as `curl -f localhost:8000/health`.
fn paths_in_command(command: &[String]) -> Vec<String> {
    let is_separator = |c: char| c.is_whitespace() || "'\"`(),;|<>".contains(c);
    let words = command.iter().flat_map(|argument| argument.split(is_separator));
    let paths = words.filter_map(|word| {
        let without_scheme = word.strip_prefix("http://").or_else(|| word.strip_prefix("https://"));
        let is_local = ["localhost", "127.0.0.1"].iter().any(|host| word.starts_with(host));
        let url = without_scheme.or(is_local.then_some(word))?;
        Some(url[url.find('/')?..].to_owned())
    });
    paths.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_are_found_in_health_check_commands() {
        for (command, path) in [
            (
                "curl -f http://localhost:8000/api/v1/utils/health-check/",
                "/api/v1/utils/health-check/",
            ),
            ("wget -qO- localhost:${PORT}/up || exit 1", "/up"),
            ("python -c \"urlopen('http://127.0.0.1:80/ready?db=1', timeout=2)\"", "/ready?db=1"),
        ] {
            assert_eq!(paths_in_command(&[command.to_owned()]), [path]);
        }
        assert_eq!(paths_in_command(&["/bin/pg_isready -h localhost".to_owned()]), [""; 0]);
    }
}
