//! Selects the kubectl context, and guards against using a shared cluster by accident.

use squall_subprocess::kubectl::Kubectl;

/// Context name prefixes of disposable local clusters: kind, k3d, minikube and any named after
/// Squall.
const LOCAL: [&str; 4] = ["kind-", "k3d-", "minikube", "squall"];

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
        let name = match named {
            Some(name) => name.to_owned(),
            None => current()?,
        };
        if named.is_none() && !is_local(&name) {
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

fn is_local(context: &str) -> bool {
    LOCAL.iter().any(|start| context.starts_with(start))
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
        assert!(is_local("kind-kind") && is_local("k3d-test") && is_local("minikube"));
        assert!(!is_local("production") && !is_local("my-kind-cluster"));
        let named = ClusterContext::choose(Some("production"));
        assert_eq!(named, Ok(ClusterContext("production".to_owned())));
    }
}
