#!/usr/bin/env bash
# Applies the manifests and waits for the rollouts. VARIANT=as-published selects the original configuration.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")"

variant=${VARIANT:-fixed}
namespace=highload-dns

if [ ! -f "$variant/kustomization.yaml" ]; then
    echo "apply: unknown variant '$variant': expected fixed or as-published" >&2
    exit 1
fi

kubectl apply -k base
kubectl apply -k "$variant"
kubectl -n "$namespace" rollout status statefulset/postgres-primary --timeout=180s
for deployment in postgres-replicas haproxy backend nginx; do
    kubectl -n "$namespace" rollout status "deployment/$deployment" --timeout=180s
done
# A ConfigMap change triggers no rollout, and pods read their configuration only at startup.
echo "after a change of a ConfigMap: kubectl -n $namespace rollout restart deploy/nginx deploy/haproxy"
echo "to reach it: kubectl -n $namespace port-forward svc/nginx 8081:80"
