#!/usr/bin/env bash
# Tests the images and manifests without a cluster: kubectl parses every manifest, every image builds, and the
# containers of docker-compose.yml behave as the README describes.
#
#   images/check.sh
#
# Requires docker, docker-compose, curl, kubectl, and `cargo build --release --bin squall-service --features all` in the
# repository root.
#
# Exit status: 0 passed, 1 failed, 2 inconclusive (missing prerequisite).
set -uo pipefail

here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
root=$(cd "$here/../../.." && pwd)
manifests=$here/../k8s
wait_max_s=90

for tool in docker docker-compose curl kubectl; do
    command -v "$tool" >/dev/null || { echo "INCONCLUSIVE: $tool is missing" >&2; exit 2; }
done
if [ ! -x "$root/target/release/squall-service" ]; then
    echo "INCONCLUSIVE: first run in $root: cargo build --release --bin squall-service --features all" >&2
    exit 2
fi

failures=0
check() {
    local what=$1 wanted=$2 got=$3
    if [[ $got == $wanted ]]; then
        printf 'ok      %s\n' "$what"
    else
        printf 'FAILED  %s: wanted %s, got %s\n' "$what" "$wanted" "$got"
        failures=$((failures + 1))
    fi
}

# Polls until the output matches, for at most wait_max_s.
within() {
    local what=$1 wanted=$2 got=
    shift 2
    for ((i = 0; i < wait_max_s; i++)); do
        got=$("$@" 2>&1)
        [[ $got == $wanted ]] && break
        sleep 1
    done
    check "$what" "$wanted" "$got"
}

# --- manifests -----------------------------------------------------------------------------------

# Skip kustomization.yaml, which is not a Kubernetes resource.
for file in "$manifests"/*/[!k]*.yaml; do
    # Any verb with --local makes kubectl parse the file. A resource without
    # containers is then rejected, but only after it has parsed successfully.
    said=$(kubectl set image --local -f "$file" '*=image' -o name 2>&1 \
        | grep -v -e 'does not have a pod template' -e '^$' -e '^deployment' -e '^statefulset' \
                  -e '^error: poddisruptionbudget.policy/[a-z-]*$')
    check "kubectl reads ${file#"$manifests/"}" '' "$said"
done
for directory in "$manifests" "$manifests/as-published"; do
    check "kubectl builds the kustomization of $(basename "$directory")" 0 \
        "$(kubectl kustomize "$directory" >/dev/null 2>&1; echo $?)"
done

# --- containers ----------------------------------------------------------------------------------

compose() { docker-compose --project-name squall-k8s-check --file "$here/../docker-compose.yml" "$@"; }
trap 'compose down --volumes --timeout 1 >/dev/null 2>&1' EXIT

compose build --quiet || { echo "FAILED  the images do not build"; exit 1; }
compose up --detach >/dev/null 2>&1 || { echo "FAILED  the containers do not start"; compose ps; exit 1; }

in_container() { compose exec -T "$@"; }
sql() { in_container "$1" psql -U app -d appdb -h 127.0.0.1 -tAc "$2" | tr -d '\r'; }
address() {
    docker inspect -f '{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}' "$(compose ps -q "$1")"
}
status() { curl -s -o /dev/null -m 10 -w '%{http_code}' "$@"; }

ready=(pg_isready -h 127.0.0.1 -p 5432)
for server in postgres-primary postgres-replica-1 postgres-replica-2; do
    within "$server answers its probe" '*accepting connections*' in_container "$server" "${ready[@]}"
done
within 'haproxy answers its probe' 0 \
    bash -c "timeout 1 bash -c '</dev/tcp/$(address haproxy)/5432'; echo \$?"
within 'the statistics page is there' 200 status "http://$(address haproxy):8404/stats"
backend=http://$(address backend-1):8000
within 'backend answers its liveness probe' '{"status":"OK","pod":"*"}' curl -s -m 2 "$backend/health"
within 'backend answers its readiness probe' 200 status "$backend/ready"
within 'nginx answers its probe' 200 status "http://$(address nginx)/health"

check 'backend does not run as root' 65534 "$(in_container backend-1 id -u | tr -d '\r')"
# pg_basebackup also streams, under a different application name.
streaming="SELECT count(*) FROM pg_stat_replication WHERE application_name = 'walreceiver' AND state = 'streaming'"
within 'both replicas stream' 2 sql postgres-primary "$streaming"
for server in postgres-replica-1 postgres-replica-2; do
    check "$server is a standby" t "$(sql "$server" 'SELECT pg_is_in_recovery()')"
    check "$server has the three users" 3 "$(sql "$server" 'SELECT count(*) FROM users')"
done
check 'a replica rejects writes' '*read-only transaction*' \
    "$(sql postgres-replica-1 "INSERT INTO users (name) VALUES ('x')" 2>&1)"

nginx=http://$(address nginx)
check 'an end-to-end read returns three users' '{"users":3,"pod":"*"}' "$(curl -s -m 10 "$nginx/users")"
check 'nginx reports the backend address' '*10.42.*:8000*' \
    "$(curl -s -m 10 -D - -o /dev/null "$nginx/users" | grep -i x-upstream-addr)"
check 'a user is added through the primary' '{"id":4,"pod":"*"}' \
    "$(curl -s -m 10 -X POST -d Dora "$nginx/users")"
for server in postgres-replica-1 postgres-replica-2; do
    within "$server gets the fourth user" 4 sql "$server" 'SELECT count(*) FROM users'
done

# --- failures ------------------------------------------------------------------------------------

# without SERVICE: sends 20 requests while SERVICE is down, and counts them by status.
without() {
    compose kill "$1" >/dev/null 2>&1
    for ((i = 0; i < 20; i++)); do status "$nginx/users"; echo; done | sort | uniq -c | xargs
    compose start "$1" >/dev/null 2>&1
}
check 'no request fails when a replica is killed' '20 200' "$(without postgres-replica-1)"
# A request that is connecting to the backend when its DNS record disappears returns 504. See the README.
check 'at most one request fails when a backend is killed' '@(20 200|19 200 1 504)' "$(without backend-2)"
within 'it follows again' t sql postgres-replica-1 'SELECT pg_is_in_recovery()'
within 'and both stream' 2 sql postgres-primary "$streaming"

compose kill -s KILL postgres-primary >/dev/null 2>&1
check 'reads succeed without the primary' '{"users":4,*' "$(curl -s -m 10 "$nginx/users")"
compose start postgres-primary >/dev/null 2>&1
within 'the primary is back with its data' 4 sql postgres-primary 'SELECT count(*) FROM users'

compose kill -s TERM backend-1 >/dev/null 2>&1
check 'a terminating backend is not ready' 503 "$(status "$backend/ready")"
check 'a terminating backend still serves' 200 "$(status "$backend/users")"
within 'and then ends' '' bash -c "docker ps -q --filter id=$(compose ps -q backend-1)"

echo
if [ "$failures" -gt 0 ]; then
    echo "$failures checks failed"
    exit 1
fi
echo "all checks passed"
