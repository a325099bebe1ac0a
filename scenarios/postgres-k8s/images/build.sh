#!/usr/bin/env bash
# Builds all images with the names used in the manifests. `squall run --on kubernetes` loads them onto the nodes.
#
#   images/build.sh
#
# Requires docker, and a Rust toolchain for the backend binary.
set -euo pipefail

here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
root=$(cd "$here/../../.." && pwd)
registry=${REGISTRY:-k3d-registry.localhost:5000}
nginx=nginx:1.27-alpine

if [ ! -x "$root/target/release/squall-service" ]; then
    (cd "$root" && cargo build --release --bin squall-service --features all)
fi

for image in postgres-primary postgres-replica haproxy; do
    docker build -t "$registry/$image:latest" "$here/$image"
done
docker build -t "$registry/backend:latest" -f "$here/backend/Dockerfile" "$root"
# The image that rolling-update.yaml rolls out.
docker tag "$registry/backend:latest" "$registry/backend:next"
# Upstream `resolve` requires nginx 1.27.3. Without registry access, use the package from Debian's next release.
if docker pull "$nginx"; then
    docker tag "$nginx" "$registry/$nginx"
else
    docker build -t "$registry/$nginx" "$here/nginx"
fi
