#!/usr/bin/env bash
# Runs scenarios with `--on kubernetes` on the cluster of `cargo xtask cluster`.
#
#     SQUALL=target/release/squall tests/real/cluster-systems.sh [SCENARIO]...
#
# Default: every fault, and the reference systems that have Kubernetes manifests. Builds their images with Docker. Starts the
# cluster and stops it afterwards, unless it is already running.
set -euo pipefail
cd "$(dirname "$0")/../.."
export KUBECONFIG=/var/lib/squall-cluster/kubeconfig
[ $# -gt 0 ] || set -- tests/real/kubernetes.yaml \
    scenarios/{postgres-k8s/demo-failover,splitdim/kubernetes,ha-counter/walkthrough,weather-patroni/kubernetes}.yaml

substitutes=() is_own_cluster=false
clean_up() {
    [ ${#substitutes[@]} = 0 ] || docker image rm --no-prune "${substitutes[@]}" >/dev/null || true
    if $is_own_cluster; then xtask/cluster.sh down; fi
}
trap clean_up EXIT

# build IMAGE DOCKERFILE
build() {
    docker build --quiet --tag "$1" --file "scenarios/$2" .
}

# pull IMAGE DOCKERFILE: without registry access, builds a substitute that is removed at the end.
pull() {
    docker image inspect "$1" >/dev/null 2>&1 || docker pull --quiet "$1" || { build "$@" && substitutes+=("$1"); }
}

# The images contain target/release/squall-service.
cmp "${SQUALL%/*}/squall-service" target/release/squall-service
scenarios/postgres-k8s/images/build.sh
build localhost/splitdim splitdim/images/splitdim.Dockerfile
build localhost/kvstore splitdim/images/kvstore.Dockerfile
build localhost/counter:v1.0 ha-counter/images/counter.Dockerfile
build squall/weather-api weather-patroni/images/node.Dockerfile
build squall/patroni weather-patroni/images/patroni.Dockerfile
pull quay.io/coreos/etcd:v3.4.34 ha-counter/images/etcd.Dockerfile
pull quay.io/coreos/etcd:v3.5.9 weather-patroni/images/etcd.Dockerfile
pull nginx:1.27-alpine postgres-k8s/images/nginx/Dockerfile
pull haproxy:2.6 weather-patroni/haproxy/Dockerfile

if [ ! -e $KUBECONFIG ]; then
    is_own_cluster=true
    xtask/cluster.sh up
fi
status=0
for scenario; do
    "$SQUALL" run "$scenario" --on kubernetes --context squall || status=1
done
exit $status
