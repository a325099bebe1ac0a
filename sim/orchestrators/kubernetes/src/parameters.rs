//! Cluster size and control plane delays.
//!
//! A scenario sets some of them in `system.cluster`. Delays that model work (watches, scheduling,
//! sandboxes, container starts, proxy rules, boot) get seeded random jitter. Controller timers
//! (`node_grace`, `eviction`, probe periods) do not. Delays that Kubernetes hard-codes (container
//! backoff, the grace period of a forced deletion, kubectl's eviction retry) are constants next to
//! the code that uses them.

use std::time::Duration;

/// The default of [`ClusterParameters::relist`].
pub(super) const RELIST: Duration = Duration::from_secs(1);

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClusterParameters {
    /// Node names, in the order in which the scheduler considers them.
    ///
    /// Default: a k3d cluster with one server and two agents, without the prefix `k3d-CLUSTER-`.
    pub nodes: Vec<String>,
    /// CPU cores per node available for pod requests.
    ///
    /// Default: 16. This exceeds most real nodes, so a pod that is unschedulable in simulation is
    /// also unschedulable on most real clusters.
    pub node_cores: u32,
    /// Memory per node available for pod requests, in GiB.
    ///
    /// Default: 64, which exceeds most real nodes.
    pub node_memory_gib: u32,
    /// Delay until a controller, kubelet or proxy observes a change to an object.
    ///
    /// Default: an estimate for a small, idle cluster: one etcd write (1 to 10 ms on an SSD, per
    /// etcd's hardware guide) and one message to the watcher. The documented p99 bound for a whole
    /// API call is 1 s (kubernetes/community, `sig-scalability/slos`).
    pub watch: Duration,
    /// Time to bind a pending pod to a node.
    ///
    /// Default: an estimate for three nodes: one kube-scheduler cycle plus writing the binding. The
    /// scheduler is tested at 100 pods per second and more (`test/integration/scheduler_perf`).
    pub scheduling: Duration,
    /// Time to set up the sandbox and address of a scheduled pod.
    ///
    /// Default: an estimate. With `container_start`, a pod with cached images runs after about a
    /// second, well within the documented p99 of 5 s (kubernetes/community,
    /// `sig-scalability/slos/pod_startup_latency.md`).
    pub sandbox: Duration,
    /// Time for the kubelet to create a container from a cached image and start its process.
    ///
    /// Default: an estimate; see `sandbox`.
    pub container_start: Duration,
    /// Interval at which the kubelet polls its containers. A start or exit becomes visible only at
    /// the next poll.
    ///
    /// Default: as in Kubernetes (`pkg/kubelet/kubelet.go`, `genericPlegRelistPeriod`).
    pub relist: Duration,
    /// Time from the exit of a pod's last process to the deletion of the Pod object, spent removing
    /// volumes and the cgroup.
    ///
    /// Default: an estimate. Kubelet 1.20 takes 8 to 24 s because it polls for such pods every 10 s
    /// (`pkg/kubelet/status`, `syncPeriod`); later versions react immediately.
    pub cleanup: Duration,
    /// How long EndpointSlice changes are batched before they are written.
    ///
    /// Default: 0, as for kube-controller-manager's `--endpointslice-updates-batch-period`.
    pub endpoints_batch: Duration,
    /// Time from an EndpointSlice change until kube-proxy has updated its rules on every node.
    ///
    /// Default: an estimate for one `iptables-restore` run with a few services. After a sync,
    /// kube-proxy waits for `minSyncPeriod` (1 s by default) before the next one.
    pub proxy_sync: Duration,
    /// TTL of cluster DNS responses, in seconds.
    ///
    /// Default: that of the CoreDNS `kubernetes` plugin (coredns/coredns,
    /// `plugin/kubernetes/README.md`), which k3s keeps (k3s-io/k3s, `manifests/coredns.yaml`).
    /// kubeadm sets 30.
    pub dns_ttl_s: u32,
    /// Whether the cluster DNS server caches responses for their TTL (the CoreDNS `cache` plugin).
    ///
    /// Default: true, as in k3s and kubeadm.
    pub dns_cache: bool,
    /// Time without heartbeats before a node is marked unreachable (`node-monitor-grace-period`).
    ///
    /// Default: 40 s, as in kube-controller-manager up to 1.31. Since 1.32 it is 50 s
    /// (kubernetes/kubernetes issues 121793 and 127352).
    pub node_grace: Duration,
    /// Time before the pods of an unreachable node are evicted (`tolerationSeconds` of the default
    /// tolerations).
    ///
    /// Default: 300 s, as set by the DefaultTolerationSeconds admission plugin.
    pub eviction: Duration,
    /// Time from power-on until the kubelet runs and the node is Ready.
    ///
    /// Default: 30 s, as k3s documents ("Check for Ready node, takes ~30 seconds", k3s-io/k3s,
    /// `README.md`).
    pub node_boot: Duration,
    /// Maximum random variation of processing delays, such as scheduling and container start, in
    /// plus or minus percent.
    ///
    /// Default: 20. Real clusters vary more, but a scenario's result should not depend on the seed.
    pub spread_percent: u8,
}

impl Default for ClusterParameters {
    fn default() -> Self {
        Self {
            nodes: ["server-0", "agent-0", "agent-1"].map(str::to_owned).into(),
            node_cores: 16,
            node_memory_gib: 64,
            watch: Duration::from_millis(20),
            scheduling: Duration::from_millis(30),
            sandbox: Duration::from_millis(500),
            container_start: Duration::from_millis(500),
            relist: RELIST,
            cleanup: Duration::from_millis(1_000),
            endpoints_batch: Duration::ZERO,
            proxy_sync: Duration::from_millis(100),
            dns_ttl_s: 5,
            dns_cache: true,
            node_grace: Duration::from_secs(40),
            eviction: Duration::from_secs(300),
            node_boot: Duration::from_secs(30),
            spread_percent: 20,
        }
    }
}
