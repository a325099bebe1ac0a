#!/usr/bin/env bash
# Tests SplitDim's page in headless Chromium against the real binary. Takes about 30 s.
#
# Usage: services/apps/splitdim/tests/page/run.sh
#
# Requires `cargo build --bin squall-service --features all` (or SQUALL_SERVICE=FILE), and on Debian:
# `apt-get install --no-install-recommends chromium nodejs npm curl`
# Installs playwright-core from npm into target/page and saves screenshots there.
#
# Environment: SQUALL_SERVICE, CHROMIUM (/usr/bin/chromium), PORT (18080; PORT+1 is also used)
#
# Exit status: 0 passed, 1 failed, 2 inconclusive because a prerequisite is missing.
set -euo pipefail

here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
root=$(cd "$here/../../../../.." && pwd)
node_program=${SQUALL_SERVICE:-$root/target/debug/squall-service}
port=${PORT:-18080}
work=$root/target/page

missing() {
    echo "inconclusive: $*" >&2
    exit 2
}

[ -x "$node_program" ] || missing "no $node_program: cargo build --bin squall-service --features all"
for program in node npm curl "${CHROMIUM:-/usr/bin/chromium}"; do
    command -v "$program" >/dev/null || missing "no $program"
done

mkdir -p "$work/screenshots"
if [ ! -d "$work/node_modules/playwright-core" ]; then
    npm install --prefix "$work" --no-audit --no-fund --no-save playwright-core@1.65.1 >"$work/npm.log" 2>&1 ||
        missing "npm: see $work/npm.log"
fi

running=()
trap 'kill "${running[@]}" 2>/dev/null || true' EXIT

# start PORT NAME=VALUE...: starts SplitDim on PORT and waits until it responds.
start() {
    local at=127.0.0.1:$1
    shift
    curl -s "http://$at/" -o /dev/null && missing "$at is already in use: set PORT"
    env LISTEN="$at" "$@" "$node_program" splitdim >>"$work/splitdim.log" 2>&1 &
    running+=($!)
    for _ in {1..100}; do
        curl -s "http://$at/healthz" -o /dev/null && return
        sleep 0.1
    done
    missing "no splitdim on $at: see $work/splitdim.log"
}

: >"$work/splitdim.log"
start "$port" KVSTORE_MODE=local
# Port 1 is closed, so the store is unreachable.
start "$((port + 1))" KVSTORE_MODE=transactionalkvstore KVSTORE_ADDR=127.0.0.1:1

NODE_PATH=$work/node_modules node "$here/page.js" \
    "http://127.0.0.1:$port" "http://127.0.0.1:$((port + 1))" "$work/screenshots"
