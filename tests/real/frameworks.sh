#!/bin/bash
# Runs a small service for each of several web frameworks and kills its database, twice with the same seed. The service
# must fail its requests during the outage, recover, and produce identical traces.
#
#     tests/real/frameworks.sh [FRAMEWORK…]        names of directories in tests/real/frameworks
#
# `cargo xtask check frameworks --install` installs the programs. SQUALL is the binary to test (default:
# target/release/squall).
set -uo pipefail
cd "$(dirname "$0")/frameworks"
squall=$(realpath "${SQUALL:-../../../target/release/squall}")
[ $# -gt 0 ] || set -- $(basename -a */)

status=0
for framework in "$@"; do
    echo "=== $framework"
    if [ "$framework" = aspnet ]; then
        DOTNET_CLI_TELEMETRY_OPTOUT=1 dotnet build aspnet --configuration Release --output aspnet/bin --disable-build-servers || exit
    fi
    "$squall" run frameworks.yaml --variant "$framework" --check-determinism || status=1
done
exit $status
