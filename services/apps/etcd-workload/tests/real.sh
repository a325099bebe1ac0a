#!/bin/sh
# Runs the etcd workload against a real etcd cluster on loopback, restarts one member and pauses another, then
# checks the history. Not part of the test suite because it is slow and requires `etcd`.
#
#   services/apps/etcd-workload/tests/real.sh [MEMBERS] [SECONDS]
#
# PORT (27580) and the ports after it, two for each member and one for the workload, must be free.
set -eu
members=${1:-3}
seconds=${2:-30}
port=${PORT:-27580}
node=${SQUALL_SERVICE:-target/debug/squall-service}
directory=$(mktemp -d)
pids=
stop() {
    for pid in $pids; do kill -9 "$pid" 2>/dev/null || true; done
    rm -rf "$directory"
}
trap stop EXIT INT TERM

cluster= endpoints=
for n in $(seq 0 $((members - 1))); do
    cluster=$cluster${cluster:+,}e$n=http://127.0.0.1:$((port + 2 * n + 1))
    endpoints=$endpoints${endpoints:+,}http://127.0.0.1:$((port + 2 * n))
done
member() {
    client=http://127.0.0.1:$((port + 2 * $1)) peer=http://127.0.0.1:$((port + 2 * $1 + 1))
    etcd --name "e$1" --data-dir "$directory/e$1" --initial-cluster "$cluster" \
        --listen-client-urls "$client" --advertise-client-urls "$client" \
        --listen-peer-urls "$peer" --initial-advertise-peer-urls "$peer" 2>>"$directory/e$1.log" &
    eval "pid$1=$!"
    pids="$pids $!"
}
for n in $(seq 0 $((members - 1))); do member "$n"; done

LISTEN=127.0.0.1:$((port + 2 * members)) ETCD_ENDPOINTS=$endpoints DURATION_S=$seconds RATE=${RATE:-100} \
    LEASE_TTL_S=${LEASE_TTL_S:-2} "$node" etcd-workload >"$directory/lines" &
workload=$!
pids="$pids $workload"
sleep $((seconds / 4))
eval "kill -9 \$pid0"
sleep $((seconds / 8))
member 0
sleep $((seconds / 8))
last=$((members - 1))
eval "kill -STOP \$pid$last"
sleep $((seconds / 8))
eval "kill -CONT \$pid$last"
while kill -0 "$workload" 2>/dev/null && ! grep -q '"op":"end"' "$directory/lines"; do sleep 1; done
kill "$workload"
wait "$workload"

SQUALL_ETCD_WORKLOAD_LOG=$directory/lines tests/ignored.sh invariants_pass_on_real_etcd --nocapture
