#!/usr/bin/env bash
# Builds all images and pushes them to the local registry that the k3d cluster pulls from.
set -euo pipefail

registry=${REGISTRY:-k3d-registry.localhost:5000}
"$(dirname "${BASH_SOURCE[0]}")/build.sh"
for image in postgres-primary:latest postgres-replica:latest haproxy:latest backend:latest nginx:1.27-alpine; do
    docker push "$registry/$image"
done
