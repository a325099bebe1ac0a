#!/bin/sh
# Runs the main scenario of each reference system with each emulator replaced in turn by the real program. Fails if a
# run does not have its expected result.
#
# SQUALL is the binary to test (default: target/release/squall).
set -eu
cd "$(dirname "$0")/../.."
squall=${SQUALL:-target/release/squall}
status=0
while read -r scenario programs; do
    # `sweep --table` exits with 0 if a scenario fails as it declares.
    case $scenario in *-as-published) command='sweep --table --base' ;; *) command=run ;; esac
    for program in $programs; do
        echo "=== $scenario with the real $program"
        "$squall" $command "scenarios/$scenario.yaml" --use "$program=installed" </dev/null || status=1
    done
done <<END
postgres-compose/kill-follower nginx haproxy postgres
postgres-k8s/demo-failover haproxy postgres
postgres-k8s/demo-failover-as-published nginx
splitdim/steady nginx
ha-counter/steady nginx etcd
ha-counter/explore-etcd etcd
weather-patroni/alert nginx haproxy etcd patroni
END
exit $status
