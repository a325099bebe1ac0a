#!/usr/bin/env bash
# Prints the backend and replica pods and their Service endpoints
# every second.
set -uo pipefail

namespace=${NAMESPACE:-highload-dns}

section() {
    printf '== %s\n' "$1"
    shift
    kubectl -n "$namespace" get "$@" 2>&1
    echo
}

while true; do
    # Buffer the output to avoid flicker.
    screen=$(
        date '+%H:%M:%S'
        echo
        section 'backend pods' pods -l app=backend -o wide
        section 'endpoints of backend' endpoints backend
        section 'endpoints of backend-headless' endpoints backend-headless
        section 'replica pods' pods -l app=postgres,role=replica -o wide
        section 'endpoints of postgres-replicas' endpoints postgres-replicas
    )
    clear
    printf '%s\n' "$screen"
    sleep 1
done
