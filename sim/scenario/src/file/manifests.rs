//! The manifests of the system: `compose`, or `kubernetes` and its related keys.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use squall_kubernetes::ClusterParameters;
use squall_yaml::{Either, FileProblems, InvalidValue, OrderedMap, scalar};

use super::Located;
use super::values::{BoundedInteger, NonEmptyList, RawNames, all, non_default};
use crate::units::{Share, Time};

/// The manifests that define the system. Paths are relative to the scenario file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SystemManifests {
    /// One or more Compose files, each overriding the previous ones.
    Compose(Vec<Located<String>>),
    Kubernetes(Box<KubernetesManifests>),
}

/// Kubernetes manifests and the cluster that they are applied to.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct KubernetesManifests {
    /// One or more files, directories, kustomizations or charts.
    pub paths: Vec<Located<String>>,
    /// Port forwards for clients that connect to `localhost`.
    pub forward: Vec<PortForward>,
    pub parameters: ClusterParameters,
    /// Namespace in which target names are looked up first.
    pub namespace: Option<Located<String>>,
    pub helm: HelmSettings,
}

/// How charts are rendered.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct HelmSettings {
    pub release: Option<String>,
    /// Values files, relative to the scenario file.
    pub values: Vec<Located<String>>,
    pub set: BTreeMap<String, String>,
}

/// Options of `helm template`, for every chart in `kubernetes`.
#[derive(Default, Deserialize, Serialize, JsonSchema)]
#[serde(default)]
pub(super) struct RawHelm {
    /// Name of the release. Default: `release-name`.
    release: Option<String>,
    /// Values files, relative to the scenario file. Later ones take precedence. Default: none.
    values: Option<RawNames>,
    /// Single values, as for `--set`: `{auth.password: test}`. Default: none.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    set: BTreeMap<String, String>,
}

/// The equivalent of one `kubectl port-forward`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PortForward {
    /// Local port on `localhost`.
    pub port: u16,
    /// Forwarding target: `svc/NAME`, `pod/NAME`, `deploy/NAME`, or a workload name.
    pub to: Located<String>,
    pub to_port: u16,
}

impl SystemManifests {
    /// Returns the paths in `compose` or `kubernetes`.
    pub fn paths(&self) -> &[Located<String>] {
        match self {
            Self::Compose(paths) => paths,
            Self::Kubernetes(kubernetes) => &kubernetes.paths,
        }
    }

    /// Returns the line of the scenario file that names the first manifest.
    pub fn line(&self) -> u32 {
        self.paths().first().map_or(0, |path| path.line)
    }

    /// Returns the directory of the first Compose file relative to the scenario file, or an empty
    /// path for Kubernetes. It contains `.env`, and the paths in Compose files are relative to it.
    pub(crate) fn project_directory(&self) -> &Path {
        let directory = match self {
            Self::Compose(files) => files.first().and_then(|file| Path::new(&file.value).parent()),
            Self::Kubernetes(_) => None,
        };
        directory.unwrap_or(Path::new(""))
    }

    /// Returns the namespace for chaos documents that do not specify one.
    pub fn namespace(&self) -> &str {
        match self {
            Self::Compose(_) => NAMESPACE,
            Self::Kubernetes(kubernetes) => kubernetes.namespace(),
        }
    }

    /// Returns the paths of the manifests and of the values files.
    pub fn paths_mut(&mut self) -> Vec<&mut Located<String>> {
        match self {
            Self::Compose(paths) => paths.iter_mut().collect(),
            Self::Kubernetes(it) => it.paths.iter_mut().chain(&mut it.helm.values).collect(),
        }
    }
}

/// The default Kubernetes namespace. Compose containers are treated as being in it too.
pub(crate) const NAMESPACE: &str = "default";

impl KubernetesManifests {
    /// Returns the namespace for commands that do not specify one.
    pub fn namespace(&self) -> &str {
        let namespace = self.namespace.as_ref();
        namespace.map_or(NAMESPACE, |named| named.value.as_str())
    }
}

/// A port-forward target and its port: `svc/nginx:80`.
pub(super) struct Target {
    to: String,
    port: u16,
}

scalar!(
    Target,
    "a target with its port",
    ["svc/nginx:80", "deploy/haproxy:8404"],
    |text| {
        let (to, port) = text.rsplit_once(':').ok_or_else(InvalidValue::default)?;
        match (to.trim().to_owned(), port.parse()) {
            (to, Ok(port)) if !to.is_empty() && port != 0 => Ok(Self { to, port }),
            _ => Err(InvalidValue::default()),
        }
    },
    |target| format!("{}:{}", target.to, target.port)
);

macro_rules! cluster {
    ($($(#[doc = $doc:literal])+ $delay:ident,)+) => {
        /// Size and control-plane timing of the simulated Kubernetes cluster.
        #[derive(Default, Deserialize, Serialize, JsonSchema)]
        #[serde(default)]
        pub(super) struct Cluster {
            /// Number of nodes, or a list of node names. Default: 3.
            nodes: Option<Located<Either<BoundedInteger<1, 1_000>, Vec<String>>>>,
            /// CPU cores per node, available to the resource requests of its pods. Default: 16.
            node_cores: Option<BoundedInteger<1, 100_000>>,
            /// Memory per node in GiB, available to the resource requests of its pods. Default: 64.
            node_memory_gib: Option<BoundedInteger<1, 100_000>>,
            /// TTL of cluster DNS responses, in whole seconds. Default: 5s.
            dns_ttl: Option<Located<Time>>,
            /// Whether the cluster DNS server itself caches responses for `dns_ttl`. Default: true.
            dns_cache: Option<bool>,
            /// Random variation of the control-plane delays that model processing time. Default:
            /// 20%.
            spread: Option<Share>,
            $($(#[doc = $doc])+ $delay: Option<Time>,)+
        }

        impl Cluster {
            fn delays(&self, parameters: &mut ClusterParameters) {
                $(if let Some(Time(delay)) = self.$delay {
                    parameters.$delay = delay;
                })+
            }

            fn from_parameters(parameters: &ClusterParameters) -> Self {
                let default = ClusterParameters::default();
                Self {
                    nodes: non_default(&default.nodes, &parameters.nodes, |names| {
                        let value = if *names == nodes(names.len()) {
                            Either::Left(BoundedInteger(names.len() as u32))
                        } else {
                            Either::Right(names.clone())
                        };
                        value.into()
                    }),
                    node_cores: non_default(default.node_cores, parameters.node_cores, BoundedInteger),
                    node_memory_gib: non_default(
                        default.node_memory_gib,
                        parameters.node_memory_gib,
                        BoundedInteger,
                    ),
                    dns_ttl: non_default(default.dns_ttl_s, parameters.dns_ttl_s, |seconds| {
                        Time(Duration::from_secs(seconds.into())).into()
                    }),
                    dns_cache: non_default(default.dns_cache, parameters.dns_cache, |is| is),
                    spread: non_default(default.spread_percent, parameters.spread_percent, |percent| {
                        Share(f64::from(percent) / 100.0)
                    }),
                    $($delay: non_default(default.$delay, parameters.$delay, Time),)+
                }
            }
        }
    };
}

cluster! {
    /// Delay between the exit of a pod's last process and the removal of the pod. Default: 1s.
    cleanup,
    /// Period over which EndpointSlice changes are batched before they are written. Default: 0.
    endpoints_batch,
    /// Delay between an EndpointSlice change and the update of kube-proxy's rules on every node.
    /// Default: 100ms.
    proxy_sync,
    /// Time without heartbeats after which a node is considered lost. Default: 40s.
    node_grace,
    /// Time a node takes to boot. Default: 30s.
    node_boot,
    /// Time before pods are evicted from a lost node. Default: 5m.
    eviction,
}

impl Cluster {
    fn parameters(self, problems: &mut FileProblems) -> ClusterParameters {
        let mut parameters = ClusterParameters::default();
        self.delays(&mut parameters);
        match self.nodes.map(|nodes| (nodes.line, nodes.value)) {
            None => {}
            Some((_, Either::Left(BoundedInteger(count)))) => {
                parameters.nodes = nodes(count as usize)
            }
            Some((line, Either::Right(names))) => {
                if names.is_empty() {
                    problems.add_with_help(line, "the cluster has no nodes", "write at least one");
                }
                let mut others = names.iter().enumerate();
                if let Some((_, duplicate)) = others.find(|(at, name)| names[..*at].contains(name))
                {
                    let help = "give each node a unique name";
                    problems.add_with_help(line, format!("duplicate node `{duplicate}`"), help);
                }
                parameters.nodes = names;
            }
        }

        if let Some(ttl) = self.dns_ttl {
            match u32::try_from(ttl.0.as_secs()) {
                Ok(seconds) if ttl.0.subsec_nanos() == 0 => parameters.dns_ttl_s = seconds,
                _ => {
                    let help = "write for example `dns_ttl: 5s`";
                    problems.add_with_help(
                        ttl.line,
                        "`dns_ttl` must be a whole number of seconds",
                        help,
                    );
                }
            }
        }

        parameters.node_cores = self.node_cores.map_or(parameters.node_cores, u32::from);
        parameters.node_memory_gib =
            self.node_memory_gib.map_or(parameters.node_memory_gib, u32::from);
        if let Some(Share(share)) = self.spread {
            // Round to whole percents; the delays are not known more precisely.
            parameters.spread_percent = (share * 100.0).round() as u8;
        }
        parameters.dns_cache = self.dns_cache.unwrap_or(parameters.dns_cache);
        parameters
    }
}

/// The manifests that define the system. Paths are relative to the scenario file.
#[derive(Default, Deserialize, Serialize, JsonSchema)]
#[serde(default)]
pub(super) struct RawManifests {
    /// A Compose file, or a list in which each file overrides the previous ones. Set either
    /// `compose` or `kubernetes`.
    compose: Option<RawNames>,
    /// Kubernetes manifests: files, directories, kustomizations or Helm charts. Alternative to
    /// `compose`.
    kubernetes: Option<RawNames>,
    /// The release name and values of Helm charts. Kubernetes only. Default: the chart's values.
    helm: Option<RawHelm>,
    /// Namespace of Helm releases, and in which target names are looked up first. Kubernetes only.
    /// Default: `default`.
    namespace: Option<Located<String>>,
    /// Ports on `localhost` to forward into the cluster, like `kubectl port-forward`: `{8081:
    /// svc/nginx:80}`. Kubernetes only. Default: none.
    forward: Option<OrderedMap<BoundedInteger<1, 65_535>, Located<Target>>>,
    /// Size and control-plane timing of the simulated cluster. Kubernetes only. Default: three
    /// nodes.
    cluster: Option<Cluster>,
}

/// Validates that exactly one of `compose` and `kubernetes` is set, and converts the related keys.
pub(super) fn read(
    forms: RawManifests,
    problems: &mut FileProblems,
) -> Result<SystemManifests, InvalidValue> {
    let kubernetes_keys = [
        ("namespace", forms.namespace.is_some()),
        ("forward", forms.forward.is_some()),
        ("cluster", forms.cluster.is_some()),
        ("helm", forms.helm.is_some()),
    ];

    match (forms.compose, forms.kubernetes) {
        (Some(file), None) => match kubernetes_keys.into_iter().find(|(_, is_set)| *is_set) {
            None => Ok(SystemManifests::Compose(file.0)),
            Some((key, _)) => Err(InvalidValue::new(
                format!(
                    "the key `{key}` requires `kubernetes`; it does not apply to a Compose system"
                ),
                "remove it",
            )),
        },
        (None, Some(paths)) => {
            let forward = forms.forward.unwrap_or_default().0.into_iter();
            let forward = forward.map(|(port, Located { line, value })| PortForward {
                port: port.0 as u16,
                to_port: value.port,
                to: Located { line, value: value.to },
            });
            let RawHelm { release, values, set } = forms.helm.unwrap_or_default();
            Ok(SystemManifests::Kubernetes(Box::new(KubernetesManifests {
                helm: HelmSettings { release, values: all(values), set },
                paths: paths.0,
                forward: forward.collect(),
                parameters: forms.cluster.unwrap_or_default().parameters(problems),
                namespace: forms.namespace,
            })))
        }
        (compose, _) => {
            let found = if compose.is_some() { "both" } else { "neither" };
            Err(InvalidValue::new(
                format!("a system needs either `compose` or `kubernetes`, found {found}"),
                "name the manifests: `compose: docker-compose.yml`, or `kubernetes: k8s/`",
            ))
        }
    }
}

pub(super) fn to_raw(manifests: &SystemManifests) -> RawManifests {
    let mut form = RawManifests::default();
    match manifests {
        SystemManifests::Compose(paths) => form.compose = NonEmptyList::new(paths.clone()),
        SystemManifests::Kubernetes(kubernetes) => {
            let forward = kubernetes.forward.iter().map(|one| {
                let to = one.to.value.clone();
                let port = one.to_port;
                (BoundedInteger(one.port.into()), Target { to, port }.into())
            });
            form.kubernetes = NonEmptyList::new(kubernetes.paths.clone());
            form.namespace.clone_from(&kubernetes.namespace);
            form.helm = non_default(&HelmSettings::default(), &kubernetes.helm, |helm| RawHelm {
                release: helm.release.clone(),
                values: NonEmptyList::new(helm.values.clone()),
                set: helm.set.clone(),
            });
            form.forward = (!kubernetes.forward.is_empty()).then(|| OrderedMap(forward.collect()));
            form.cluster = non_default(
                &ClusterParameters::default(),
                &kubernetes.parameters,
                Cluster::from_parameters,
            );
        }
    }
    form
}

/// Returns `count` node names as k3d assigns them: one server, then agents.
fn nodes(count: usize) -> Vec<String> {
    let agents = (0..count.saturating_sub(1)).map(|at| format!("agent-{at}"));
    std::iter::once("server-0".to_owned()).chain(agents).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn default_cluster_has_three_nodes() {
        assert_eq!(nodes(3), ClusterParameters::default().nodes);
    }
}
