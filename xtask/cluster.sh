#!/usr/bin/env bash
# Runs a two-node Kubernetes 1.34 cluster on this machine, for the checks of `--on kubernetes` and `sweep --cluster`.
#
#     cargo xtask cluster up                      starts it and prints `export KUBECONFIG=…`; the context is `squall`
#     cargo xtask cluster down                    stops it and removes its state
#     cargo xtask cluster image NAME [PROGRAM]…   builds an image from installed programs and loads it into the nodes
#     cargo xtask cluster kill-node N             kills node 1 or 2 without a shutdown
#
# Requires root, the kernel module br_netfilter, and containerd, runc, iproute2, nftables and openssl from the distribution.
# The first `up` installs Kubernetes, etcd, CoreDNS and the CNI plugins from conda-forge with micromamba, in
# $SQUALL_CLUSTER_TOOLS (default: /var/cache/squall-cluster).
#
# The control plane and each node have their own network, mount and pid namespaces. This machine gets one interface,
# with 198.18.57.254/24. Pod addresses and DNS caching are as in k3s. There is no registry and no storage class. The image
# `debian:12-slim` is a substitute with only the programs that a worker needs.
set -euo pipefail

tools=${SQUALL_CLUSTER_TOOLS:-/var/cache/squall-cluster}
state=/var/lib/squall-cluster
net=198.18.57 # In the range that RFC 2544 reserves for tests. The control plane is .10, and node N is .N.
pod_net=10.42 # The pods of node N are in .N.0/24.
nodes=(1 2)
script=$(realpath "$0")
export PATH=$tools/bin:$PATH KUBECONFIG=$state/kubeconfig

fail() {
    echo "error: $*" >&2
    exit 1
}

# wait_for WHAT COMMAND…
wait_for() {
    local what=$1 deadline=$((SECONDS + 240))
    shift
    until "$@" >/dev/null 2>&1; do
        ((SECONDS < deadline)) || fail "timed out waiting for $what; see $state/*.log, then run \`cargo xtask cluster down\`"
        sleep 2
    done
}

install_tools() {
    local program
    for program in containerd ctr runc ip nft openssl; do
        command -v $program >/dev/null || fail "$program is not installed; on Debian: apt-get install containerd runc iproute2 nftables openssl"
    done
    [ -x "$tools/bin/coredns" ] && return
    command -v micromamba >/dev/null || fail "micromamba is not installed; see https://mamba.readthedocs.io"
    micromamba create --yes --quiet --prefix "$tools" --channel conda-forge \
        kubernetes-{server,node,client}=1.34 etcd coredns cni-plugins >&2
}

# One key and certificate serve as the CA, the API server's identity and every client's identity.
create_credentials() {
    openssl req -x509 -newkey rsa:2048 -nodes -days 365 -subj /O=system:masters/CN=squall \
        -addext "subjectAltName=IP:$net.10" -keyout $state/key.pem -out $state/cert.pem 2>$state/openssl.log ||
        fail "cannot create a certificate: $(tail -n 3 $state/openssl.log)"
    cat >"$KUBECONFIG" <<END
apiVersion: v1
kind: Config
current-context: squall
contexts: [{name: squall, context: {cluster: squall, user: squall}}]
clusters: [{name: squall, cluster: {server: "https://$net.10:6443", certificate-authority: $state/cert.pem}}]
users: [{name: squall, user: {client-certificate: $state/cert.pem, client-key: $state/key.pem}}]
END
}

create_network() {
    local n other
    ip netns add squall-control
    ip -n squall-control link add switch up type bridge
    ip -n squall-control address add $net.10/24 dev switch
    ip -n squall-control link set lo up
    ip link add squall-cluster up type veth peer name host netns squall-control
    ip address add $net.254/24 dev squall-cluster
    ip -n squall-control link set host master switch up
    for n in "${nodes[@]}"; do
        ip netns add "squall-node-$n"
        ip -n "squall-node-$n" link add eth0 up type veth peer name "node-$n" netns squall-control
        ip -n "squall-node-$n" address add "$net.$n/24" dev eth0
        ip -n "squall-node-$n" link set lo up
        ip -n squall-control link set "node-$n" master switch up
        ip -n "squall-node-$n" route add default via $net.10
        ip -n squall-control route add "$pod_net.$n.0/24" via "$net.$n"
        for other in "${nodes[@]}"; do
            [ "$other" = "$n" ] || ip -n "squall-node-$n" route add "$pod_net.$other.0/24" via "$net.$other"
        done
    done
}

# boot NAME FUNCTION [ARG]: runs a function of this script as pid 1 of new namespaces. It is killed with `unshare`.
boot() {
    local name=$1
    shift
    setsid nsenter --net="/run/netns/squall-$name" unshare --mount --uts --pid --kill-child --mount-proc \
        "$script" internal "$@" >"$state/$name.log" 2>&1 </dev/null &
    echo $! >"$state/$name.pid"
}

# The Service that manifests name as their resolver. It has no selector, because CoreDNS is not a pod.
create_dns_service() {
    kubectl create --namespace kube-system --filename - >/dev/null <<END
apiVersion: v1
kind: Service
metadata: {name: kube-dns}
spec: {ports: [{port: 53, protocol: UDP}]}
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: kube-dns, labels: {kubernetes.io/service-name: kube-dns}}
addressType: IPv4
endpoints: [{addresses: [$net.10]}]
ports: [{name: "", port: 53, protocol: UDP}]
END
}

# halt NAME: kills all processes of the control plane or a node.
halt() {
    local pid
    pid=$(cat "$state/$1.pid" 2>/dev/null) || return 0
    # The pid may have been reused, for example after a reboot.
    if ip netns pids "squall-$1" 2>/dev/null | grep -x "$pid" >/dev/null; then kill -KILL "$pid"; fi
    rm "$state/$1.pid"
}

run_control_plane() {
    etcd --data-dir $state/etcd --unsafe-no-fsync --logger zap --log-level error &
    kube-apiserver --etcd-servers http://127.0.0.1:2379 --advertise-address $net.10 --cert-dir $state/apiserver \
        --tls-cert-file $state/cert.pem --tls-private-key-file $state/key.pem --client-ca-file $state/cert.pem \
        --kubelet-client-certificate $state/cert.pem --kubelet-client-key $state/key.pem \
        --kubelet-preferred-address-types InternalIP --authorization-mode RBAC --service-cluster-ip-range 10.96.0.0/24 \
        --service-account-issuer squall --service-account-key-file $state/key.pem \
        --service-account-signing-key-file $state/key.pem &
    wait_for "the API server" kubectl get --raw /readyz
    kube-controller-manager --kubeconfig "$KUBECONFIG" --leader-elect=false --secure-port 0 --root-ca-file $state/cert.pem &
    kube-scheduler --kubeconfig "$KUBECONFIG" --leader-elect=false --secure-port 0 &
    cat >$state/Corefile <<END
cluster.local {
    kubernetes {
        kubeconfig $KUBECONFIG squall
        pods insecure
    }
    cache 30
    loadbalance
}
END
    coredns -conf $state/Corefile &
    wait
}

configure_node() {
    local n=$1 directory=$state/node-$1 bridge
    bridge=$(find "$tools" -name bridge -type f -perm -u+x -print -quit)
    mkdir -p "$directory/cni"
    cat >"$directory/cni/pods.conflist" <<END
{"cniVersion": "0.4.0", "name": "pods", "plugins": [{"type": "bridge", "isDefaultGateway": true, "hairpinMode": true,
 "ipam": {"type": "host-local", "subnet": "$pod_net.$n.0/24"}}]}
END
    cat >"$directory/containerd.toml" <<END
version = 2
root = "$directory/containerd"
disabled_plugins = ["io.containerd.internal.v1.opt"]
grpc.address = "$directory/containerd.sock"
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "localhost/pause:1"
restrict_oom_score_adj = true
cni = {bin_dir = "${bridge%/*}", conf_dir = "$directory/cni"}
END
    cat >"$directory/kubelet.yaml" <<END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
authentication: {x509: {clientCAFile: $state/cert.pem}, webhook: {enabled: false}}
authorization: {mode: AlwaysAllow}
cgroupRoot: /squall-cluster/node-$n
clusterDNS: [$net.10]
clusterDomain: cluster.local
enforceNodeAllocatable: []
evictionHard: {memory.available: 100Mi}
failSwapOn: false
imageGCHighThresholdPercent: 100
makeIPTablesUtilChains: false
protectKernelDefaults: true
resolvConf: ""
volumePluginDir: $directory/plugins
END
}

# Creates the cgroup of a node's pods, in each hierarchy of cgroup v1 or in the single one of v2.
create_cgroup() {
    local root cgroup
    for root in $(findmnt --noheadings --list --types cgroup,cgroup2 --output TARGET); do
        for cgroup in "$root/squall-cluster" "$root/squall-cluster/node-$1"; do
            mkdir -p "$cgroup"
            if [ "$root" = /sys/fs/cgroup ]; then
                sed 's/[^ ]\+/+&/g' "$cgroup/cgroup.controllers" >"$cgroup/cgroup.subtree_control"
            elif [ -e "$root/cpuset.mems" ]; then
                cat "$root/cpuset.cpus" >"$cgroup/cpuset.cpus"
                cat "$root/cpuset.mems" >"$cgroup/cpuset.mems"
            fi
        done
    done
}

run_node() {
    local n=$1 directory=$state/node-$1 setting
    # containerd, CNI and the kubelet write to fixed paths in these directories, which must be private to the node.
    mkdir -p "$directory"/var/{lib/squall-cluster,log}
    mount --bind $state "$directory/var/lib/squall-cluster"
    mount --rbind "$directory/var/lib" /var/lib
    mount --bind "$directory/var/log" /var/log
    mount -t tmpfs tmpfs /run
    mount --make-rshared /
    # The kubelet requires these global settings. Mounting files over them leaves the kernel's values unchanged.
    for setting in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 \
        kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
        echo "${setting#*=}" >"/run/${setting//\//.}"
        mount --bind "/run/${setting//\//.}" "/proc/sys/${setting%=*}"
    done
    containerd --config "$directory/containerd.toml" &
    wait_for containerd test -S "$directory/containerd.sock"
    # `squall run --on kubernetes` finds the node's name and runtime in these flags.
    kubelet --config "$directory/kubelet.yaml" --kubeconfig "$KUBECONFIG" --hostname-override "node-$n" --node-ip "$net.$n" \
        --container-runtime-endpoint "unix://$directory/containerd.sock" &
    # The size of the conntrack table is a global setting, which 0 leaves unchanged.
    kube-proxy --kubeconfig "$KUBECONFIG" --hostname-override "node-$n" --proxy-mode nftables --cluster-cidr $pod_net.0.0/16 \
        --conntrack-max-per-core 0 &
    wait
}

# load_image NAME PROGRAM…: the image contains the programs and their shared libraries.
load_image() {
    local name=$1 work program file n
    shift
    work=$(mktemp -d -p $state)
    mkdir -p "$work"/root/{etc,tmp,usr/{bin,lib,lib64,sbin}}
    ln -s usr/{bin,lib,lib64,sbin} "$work/root"
    chmod 1777 "$work/root/tmp"
    # Installed programs read these as guests, so their traces depend on them.
    tar -C / --ignore-failed-read -c etc/{group,localtime,passwd} usr/share/zoneinfo | tar -C "$work/root" -x
    for program in "$@"; do
        program=$(type -P "$program") || fail "a program of the image $name is not installed: $*"
        for file in "$program" $(ldd "$program" 2>/dev/null | grep -o '/[^ ]*'); do
            mkdir -p "$work/root${file%/*}"
            cp --dereference --preserve=mode,timestamps "$file" "$work/root$file"
        done
    done
    tar -C "$work/root" -cf "$work/layer.tar" .
    cat >"$work/config.json" <<END
{"architecture": "amd64", "os": "linux",
 "config": {"Env": ["PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"], "Cmd": ["sleep", "infinity"]},
 "rootfs": {"type": "layers", "diff_ids": ["sha256:$(sha256sum <"$work/layer.tar" | cut -d ' ' -f 1)"]}}
END
    echo "[{\"Config\": \"config.json\", \"RepoTags\": [\"$name\"], \"Layers\": [\"layer.tar\"]}]" >"$work/manifest.json"
    tar -C "$work" -cf "$work/image.tar" manifest.json config.json layer.tar
    for n in "${nodes[@]}"; do
        [ -e "$state/node-$n.pid" ] || continue
        ctr --address "$state/node-$n/containerd.sock" --namespace k8s.io images import --no-unpack "$work/image.tar" >/dev/null
    done
    rm -r "$work"
}

load_worker_image() {
    load_image "$1" sh cat mkdir sleep tar gzip flock "${@:2}"
}

up() {
    local n
    [ ! -e $state ] || fail "the cluster already exists; run \`cargo xtask cluster down\` first"
    install_tools
    mkdir -m 700 $state
    create_credentials
    create_network
    boot control run_control_plane
    wait_for "the control plane" kubectl get serviceaccount default
    create_dns_service
    for n in "${nodes[@]}"; do
        configure_node "$n"
        create_cgroup "$n"
        boot "node-$n" run_node "$n"
    done
    for n in "${nodes[@]}"; do
        wait_for "node-$n" kubectl wait --for condition=Ready "node/node-$n" --timeout 10s
    done
    load_image localhost/pause:1 sleep
    load_worker_image docker.io/library/debian:12-slim
    echo "export KUBECONFIG=$KUBECONFIG"
}

is_stopped() {
    [ -z "$(ip netns pids "squall-$1")" ]
}

down() {
    local name root
    for name in "${nodes[@]/#/node-}" control; do
        halt "$name"
        [ -e "/run/netns/squall-$name" ] || continue
        wait_for "the shutdown of $name" is_stopped "$name"
        ip netns delete "squall-$name"
    done
    ip link delete squall-cluster 2>/dev/null || true
    for root in $(findmnt --noheadings --list --types cgroup,cgroup2 --output TARGET); do
        [ ! -d "$root/squall-cluster" ] || find "$root/squall-cluster" -depth -type d -delete
    done
    rm -rf --one-file-system $state
}

[ "$(id -u)" = 0 ] || fail "the cluster requires root"
case ${1:-}:$# in
up:1) up ;;
down:1) down ;;
image:[2-9]*) load_worker_image "${@:2}" ;;
kill-node:2) halt "node-$2" ;;
internal:*) "${@:2}" ;;
*) fail "expected up, down, image or kill-node; see \`cargo xtask cluster --help\`" ;;
esac
