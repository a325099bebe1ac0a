#!/usr/bin/env bash
# Checks that scenarios have the same trace hash in debug and release builds, and pass `--check-determinism`.
# Builds both profiles, so it needs a Rust toolchain. Runs one scenario per core.
#
#     tests/simulated/same-trace.sh [N]    checks every Nth scenario (default: 8), from an offset that depends on the date
set -euo pipefail
cd "$(dirname "$0")/../.."

# compare FILE: prints `same` or `differs` to stdout, and details to stderr.
compare() {
    local file=$1 build record status=0 same=same hashes=()
    for build in debug release; do
        # The traces must match even if the scenario fails.
        record=$("target/$build/squall" run "$file" --format json || true)
        hashes+=("$(sed -n 's/.*"trace_hash": *"\([0-9a-f]*\)".*/\1/p' <<<"$record" | head -n 1)")
    done
    if [ -z "${hashes[0]}" ] || [ "${hashes[0]}" != "${hashes[1]}" ]; then
        echo "$file: debug '${hashes[0]}', release '${hashes[1]}'" >&2
        same=differs
    fi
    # Exit status 255 means that the traces differ; 1 and 2 are scenario verdicts.
    "target/release/squall" run "$file" --check-determinism >/dev/null 2>&1 || status=$?
    if [ "$status" -gt 2 ]; then
        echo "$file: --check-determinism exited with status $status" >&2
        same=differs
    fi
    echo "$same"
}
export -f compare

# Build the debug binary together with the tests, whose artifacts CI already has.
cargo test --locked --workspace --no-run
cargo build --locked --release --features all
step=${1:-8}
first=$(($(date +%-j) % step + 1))
results=$(grep -l '^scenario:' scenarios/*/*.yaml scenarios/tutorials/*/*.yaml | sed -n "$first~${step}p" |
    xargs -P "$(nproc)" -I FILE bash -c 'compare FILE')
compared=$(wc -l <<<"$results")
failed=$(grep -cv '^same$' <<<"$results" || true)
echo "same trace in debug, in release and twice: $((compared - failed)) of $compared scenarios"
[ "$failed" -eq 0 ] && [ "$compared" -gt 1 ]
