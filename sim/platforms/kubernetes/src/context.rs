//! Selects the kubectl context, and guards against using a shared cluster by accident.

use std::net::IpAddr;

use http::Uri;
use serde_json::Value;
use squall_subprocess::kubectl::Kubectl;

/// A kubectl context that a run is allowed to use.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClusterContext(String);

impl ClusterContext {
    /// Returns the context `named`, or the current context if it is a local cluster.
    ///
    /// # Errors
    /// Returns a user-facing message if no context is named and the current one is missing or not
    /// local.
    pub fn choose(named: Option<&str>) -> Result<Self, String> {
        if let Some(name) = named {
            return Ok(Self(name.to_owned()));
        }
        let name = current()?;
        let config = ["config", "view", "--minify", "--output=json"];
        let config = Kubectl::new(&name).call(&config, &Value::Null)?;
        if !is_local(&name, config["clusters"][0]["cluster"]["server"].as_str().unwrap_or_default())
        {
            return Err(format!(
                "kubectl's current context is `{name}`, which may be a shared cluster; to use it, pass \
                 `--context {name}`"
            ));
        }
        Ok(Self(name))
    }

    pub fn name(&self) -> &str {
        &self.0
    }

    pub(crate) fn kubectl(&self) -> Kubectl {
        Kubectl::new(&self.0)
    }
}

/// Returns true for a cluster of kind, k3d or minikube on this machine. The name alone is not enough,
/// because any context can have it, and neither is the server's address, which can be a tunnel.
fn is_local(context: &str, server: &str) -> bool {
    let Ok(server) = server.parse::<Uri>() else { return false };
    let host = server.host().unwrap_or_default().trim_matches(['[', ']']);
    let address = host.parse::<IpAddr>().ok();
    let is_loopback = ["localhost", "host.docker.internal"].contains(&host)
        || address.is_some_and(|it| it.is_loopback() || it.is_unspecified());
    if context == "minikube" {
        // Its container or virtual machine has its own address.
        return is_loopback || matches!(address, Some(IpAddr::V4(it)) if it.is_private());
    }
    is_loopback && ["kind-", "k3d-"].iter().any(|prefix| context.starts_with(prefix))
}

fn current() -> Result<String, String> {
    Kubectl::current_context()?.ok_or_else(|| {
        "kubectl has no current context: create a cluster, for example with `kind create cluster`, or select one with \
         `--context`"
            .to_owned()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn kubectl_context_must_be_local_or_explicitly_selected() {
        for (context, server, expected) in [
            ("kind-kind", "https://127.0.0.1:40123", true),
            ("kind-v6", "https://[::1]:40123", true),
            ("k3d-test", "https://0.0.0.0:6550", true),
            ("minikube", "https://192.168.49.2:8443", true),
            ("squall-production", "https://127.0.0.1:6443", false),
            ("minikube-team", "https://10.0.0.5:8443", false),
            ("minikube", "https://cluster.example:8443", false),
            ("kind-shared", "https://10.0.0.5:6443", false),
            ("kind-kind", "", false),
            ("my-kind-cluster", "https://localhost:6443", false),
        ] {
            assert_eq!(is_local(context, server), expected, "{context} at {server}");
        }
        let named = ClusterContext::choose(Some("production"));
        assert_eq!(named, Ok(ClusterContext("production".to_owned())));
    }
}
