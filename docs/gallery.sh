#!/usr/bin/env bash
# Generates the screenshots in docs/src/outages.md: runs each outage with seed 1 and captures the top of its HTML report
# in Chromium.
#
#     docs/gallery.sh              all outages; takes several minutes
#     docs/gallery.sh pika-heartbeat github-2018
#
# Environment: SQUALL (default: target/release/squall), CHROMIUM (default: chromium)
set -euo pipefail
cd "$(dirname "$0")/.."

[ $# -gt 0 ] || set -- $(cd examples/outages && ls -d -- */ | tr -d /)
pages=$(mktemp -d)
trap 'rm -rf "$pages"' EXIT
sandbox=()
[ "$(id -u)" != 0 ] || sandbox=(--no-sandbox) # Chromium's sandbox does not work as root.

mkdir -p docs/src/outages
for name; do
    echo "$name"
    status=0
    "${SQUALL:-target/release/squall}" run "examples/outages/$name/scenario.yaml" --seed 1 --html "$pages/$name.html" \
        >"$pages/log" 2>&1 || status=$?
    # Exit status 1 means that the outage was reproduced. Any other status is an error.
    [ $status = 1 ] || { cat "$pages/log"; echo "$name exited with status $status instead of 1" >&2; exit 1; }
    timeout 60 "${CHROMIUM:-chromium}" --headless "${sandbox[@]}" --disable-gpu --disable-background-networking \
        --no-first-run --user-data-dir="$pages/profile" --hide-scrollbars --force-device-scale-factor=0.6 \
        --window-size=1100,960 --screenshot="docs/src/outages/$name.png" "file://$pages/$name.html" 2>"$pages/log" \
        || { cat "$pages/log" >&2; exit 1; }
done
