#!/bin/sh
# Runs scenarios of the postgres-compose reference system with the nginx and HAProxy emulators and then with the real
# programs. Prints requests, successes, failures, median and max latency per phase. A difference indicates an emulator
# bug.
#
#     tests/real/emulators.sh [SCENARIO…]
#     SYSTEM=weather-patroni REAL=patroni tests/real/emulators.sh kill-leader
#
# SQUALL is the binary to test (default: target/release/squall).
set -eu
cd "$(dirname "$0")/../.."
squall=${SQUALL:-target/release/squall}
system=scenarios/${SYSTEM:-postgres-compose}
[ $# -gt 0 ] || set -- steady kill-follower kill-backend pause partition loss-25 kill-backend-as-published

phases() {
    "$squall" run "$1" | sed -n '/= summary =/,/^$/p' | grep -E ' (ms|s|-) ' | sed 's/  *[0-9]* of [0-9]* passed$//; s/  *none$//'
}

status=0
for scenario in "$@"; do
    real=$system/.real-$scenario.yaml
    trap 'rm -f "$real"' EXIT
    sed "s/^system:/system:\n  real: [${REAL:-nginx, haproxy}]/" "$system/$scenario.yaml" >"$real"
    echo "$scenario"
    phases "$system/$scenario.yaml" | sed 's/^/  emulator/' || status=1
    phases "$real" | sed 's/^/  real    /' || status=1
    rm -f "$real"
done
exit $status
