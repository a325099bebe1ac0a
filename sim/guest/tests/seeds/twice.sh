#!/usr/bin/env bash
# Runs a small system with a guest twice for each of many seeds, and compares the traces.
#
#     sim/guest/tests/seeds/twice.sh [A..B]         Default: 0..1000
#
# SQUALL is the path of the binary, which is built if SQUALL is unset. Exits with 1 if the traces of a seed differ.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
seeds=${1:-0..1000}
if [ -z "${SQUALL:-}" ]; then
    (cd "$here" && cargo build --locked --release -p squall-cli)
    SQUALL=$here/../../../../target/release/squall
fi
results=$(mktemp -d)
trap 'rm -r "$results"' EXIT
for time in first second; do
    "$SQUALL" sweep "$here/seeds.yaml" --seeds "$seeds" --output "$results/$time" >/dev/null
    # Keep one line per seed, without the wall-clock time.
    grep '"seed"' "$results/$time" | sed 's/"wall_ms":[0-9]*,//' >"$results/$time.runs"
done
count=$(wc -l <"$results/first.runs")
if differences=$(diff "$results/first.runs" "$results/second.runs"); then
    expected=$((${seeds#*..} - ${seeds%..*}))
    echo "$count of $expected seeds ran, all deterministic"
    [ "$count" = "$expected" ]
else
    echo "$differences" | cut -c1-300
    echo "Find the first event that differs: squall run $here/seeds.yaml --check-determinism --seed SEED"
    exit 1
fi
