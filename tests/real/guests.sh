#!/bin/bash
# Runs real programs that no other test covers. Each is killed and partitioned, twice with the same seed, and must
# recover and produce identical traces. The results are in docs/src/guests.md.
#
#     tests/real/guests.sh [PROGRAM…]        names of files in tests/real/guests/programs
#
# The first line of each file lists the required packages: Debian packages, or `npm:` and `pypi:` packages installed
# system-wide. A program with missing packages is skipped. SQUALL is the binary to test (default:
# target/release/squall).
set -uo pipefail
cd "$(dirname "$0")/guests"
squall=$(realpath "${SQUALL:-../../../target/release/squall}")
[ $# -gt 0 ] || set -- $(ls programs | sed -n 's/\.sh$//p')

versions() {
    local package
    for package in "$@"; do
        case $package in
        npm:*) npm list -g --depth=0 "${package#npm:}" | grep -o "${package#npm:}@.*" | tr @ ' ' ;;
        pypi:*) /usr/bin/python3 -c "from importlib.metadata import version; print('${package#pypi:}', version('${package#pypi:}'))" ;;
        *) dpkg-query -W -f '${Package} ${Version}\n' "$package" ;;
        esac 2>/dev/null || return 1
    done
}

status=0
for program in "$@"; do
    packages=$(sed -n '1s/^# //p' "programs/$program.sh")
    if ! found=$(versions $packages | paste -sd, ; exit "${PIPESTATUS[0]}"); then
        echo "skipped $program: needs $packages"
    elif output=$("$squall" run guests.yaml --variant "$program" --check-determinism 2>&1 </dev/null); then
        echo "passed  $program: $found"
    else
        echo "failed  $program: $found"
        grep -E 'FAIL|^error|differ|simulator error' <<<"$output" | head -n 5
        status=1
    fi
done
exit $status
