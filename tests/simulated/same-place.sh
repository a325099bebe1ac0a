#!/usr/bin/env bash
# Checks that a trace does not depend on the project's path or on the user. Runs a scenario here as root, and as a new
# user in a copy of the project at a deeper path.
#
#     tests/simulated/same-place.sh [FILE]     a scenario in this repository (default: examples/backend/guests/database-dies.yaml)
#
# Needs root, `uidmap`, and the scenario's programs. SQUALL is the binary to test.
set -euo pipefail
cd "$(dirname "$0")/../.."
file=${1:-examples/backend/guests/database-dies.yaml}
command=$(realpath "${SQUALL:-target/release/squall}")
export SQUALL_ENGINES='' # Docker may be accessible only to root
user=squall-$$
home=$(mktemp -d)
trap 'userdel "$user"; rm -r "$home"' EXIT
useradd --home-dir "$home" "$user"

copy=$home/further/down
mkdir -p "$copy"
git ls-files -z | tar -c --null --files-from - | tar -x -C "$copy"
cp "$command" "$home/squall"
chown -R "$user" "$home"

hash() { sed -n 's/.*"trace_hash": *"\([0-9a-f]*\)".*/\1/p' | head -n 1; }
here=$("$command" run "$file" --format json | hash)
there=$(su "$user" -s /bin/bash -c "cd $copy && HOME=$home $home/squall run '$file' --format json" | hash)
echo "here, as root: ${here:-no run}; there, as $user: ${there:-no run}"
[ -n "$here" ] && [ "$here" = "$there" ]
