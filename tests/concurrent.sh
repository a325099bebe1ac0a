#!/usr/bin/env bash
# Runs `cargo test --workspace` with two test executables at a time. Cargo runs one at a time, which leaves cores idle
# while an executable waits for real time or for its last test. Two Cargo processes iterate over all executables, and
# tools/test-timeout skips those that the other process has claimed. The output of the second process follows the first's.
set -euo pipefail
cd "$(dirname "$0")/.."

cargo test --workspace --no-run

export SQUALL_TEST_CLAIMS
SQUALL_TEST_CLAIMS=$(mktemp -d)
log=$SQUALL_TEST_CLAIMS/second.log
trap 'cat "$log"; rm -rf "$SQUALL_TEST_CLAIMS"' EXIT

# `env` resets the signals that `&` ignores. Only the first process runs the doctests.
env --default-signal cargo test --workspace --tests >"$log" 2>&1 &
status=0
cargo test --workspace || status=$?
wait $!
# If only the first process failed, its failure ends the output.
[ $status = 0 ] || : >"$log"
exit $status
