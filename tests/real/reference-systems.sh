#!/bin/sh
# Runs the main scenario of each reference system with each emulator replaced in turn by the real program. Fails if a
# run fails; reports programs that are not installed as skipped. docs/src/emulators.md lists the known differences.
#
# SQUALL is the binary to test (default: target/release/squall).
set -eu
cd "$(dirname "$0")/../.."
squall=${SQUALL:-target/release/squall}
status=0
while read -r scenario programs; do
    for program in $programs; do
        real=${scenario%/*}/.real-${scenario#*/}-$program.yaml
        trap 'rm -f "scenarios/$real"' EXIT
        sed "s/^system:/system:\n  real: [$program]/" "scenarios/$scenario.yaml" >"scenarios/$real"
        if output=$("$squall" run "scenarios/$real" 2>&1 </dev/null); then
            echo "passed  $scenario, $program"
        elif echo "$output" | grep "not found on this machine"; then
            echo "skipped $scenario, $program"
        else
            echo "failed  $scenario, $program"
            echo "$output" | grep -E 'FAIL|^error|replay' || true
            status=1
        fi
        rm -f "scenarios/$real"
    done
done <<END
postgres-compose/kill-follower nginx haproxy postgres
postgres-k8s/demo-failover haproxy postgres
postgres-k8s/demo-failover-as-published nginx
splitdim/steady nginx
ha-counter/steady nginx etcd
weather-patroni/alert nginx haproxy etcd patroni
END
exit $status
