#!/usr/bin/env bash
# Runs the ignored tests that the arguments select, and fails if they select none. Uses the build of
# `cargo test --workspace`; selecting a package would change the features and rebuild most crates.
set -euo pipefail
cd "$(dirname "$0")/.."

ignored() { cargo test --locked --workspace --tests --no-fail-fast -- --ignored "$@"; }

selected=$(ignored --list "$@")
grep -q ': test$' <<<"$selected" || { echo "error: no ignored test matches: $*" >&2; exit 1; }
ignored "$@"
