#!/usr/bin/env bash
# Starts a standalone Kubernetes API server and runs `apiserver.py` and `api_requests.py` against it. `git diff` then shows
# changed responses, and the tests of the same names in `sim/orchestrators/kubernetes/tests/it` report where Squall differs.
#
# Needs etcd, kubectl, openssl and kube-apiserver (conda-forge's `kubernetes-server` package has many versions).
set -euo pipefail
cd "$(dirname "$0")/../.."

state=$(mktemp -d)
trap 'kill $(jobs -p) 2>/dev/null; wait; rm -rf "$state"' EXIT
url=https://127.0.0.1:16443 etcd=http://127.0.0.1:12379 peers=http://127.0.0.1:12380
token=$(openssl rand -hex 16)
(umask 077 && echo "$token,admin,admin,system:masters" >"$state/tokens.csv")
openssl genrsa -out "$state/key" 2048 2>/dev/null

etcd --data-dir "$state/etcd" --unsafe-no-fsync --listen-client-urls $etcd --advertise-client-urls $etcd \
    --listen-peer-urls $peers --initial-advertise-peer-urls $peers --initial-cluster default=$peers \
    >"$state/etcd.log" 2>&1 &
# The watch cache is disabled because it needs the progress notifications of etcd 3.4.31 or later. With an older etcd,
# a watch without a resource version can fail with "Too large resource version".
kube-apiserver --etcd-servers $etcd --cert-dir "$state/certificates" --bind-address 127.0.0.1 --secure-port 16443 \
    --advertise-address 10.0.0.1 --service-cluster-ip-range 10.43.0.0/16 --token-auth-file "$state/tokens.csv" \
    --authorization-mode RBAC --allow-privileged --service-account-key-file "$state/key" \
    --service-account-signing-key-file "$state/key" --service-account-issuer https://kubernetes.default.svc \
    --watch-cache=false >"$state/server.log" 2>&1 &

export KUBECONFIG=$state/kubeconfig
cat >"$KUBECONFIG" <<C
apiVersion: v1
kind: Config
clusters: [{name: local, cluster: {server: "$url", insecure-skip-tls-verify: true}}]
users: [{name: admin, user: {token: $token}}]
contexts: [{name: local, context: {cluster: local, user: admin}}]
current-context: local
C
for _ in {1..120}; do
    kubectl get --raw /readyz >/dev/null 2>&1 && break
    sleep 0.5
done
# No controller manager runs here to create the default service account, and pods are rejected without it.
kubectl create serviceaccount default >/dev/null || { tail -5 "$state"/*.log >&2; exit 1; }
tests/real/apiserver.py
tests/real/api_requests.py
cargo test --locked --workspace --test it -- apiserver api_requests
