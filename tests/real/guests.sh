#!/bin/bash
# Runs real programs that no other test covers. Each is killed and partitioned, twice with the same seed, and must
# recover and produce identical traces.
#
#     tests/real/guests.sh [PROGRAM…]        names of files in tests/real/guests/programs
#
# `cargo xtask check tested-programs --install` installs the programs. SQUALL is the binary to test (default:
# target/release/squall).
set -uo pipefail
cd "$(dirname "$0")/guests"
squall=$(realpath "${SQUALL:-../../../target/release/squall}")
[ $# -gt 0 ] || set -- $(ls programs | sed -n 's/\.sh$//p')

status=0
for program in "$@"; do
    echo "=== $program"
    "$squall" run guests.yaml --variant "$program" --check-determinism || status=1
done
exit $status
