#!/usr/bin/env bash
# Tests the HTML report (`squall run --html`) in headless Chromium, without network access.
#
#     sim/report/tests/page/run.sh              takes a few seconds once squall is built
#     sim/report/tests/page/run.sh --picture    also regenerates docs/src/report.png for the README
#
# Requires `cargo build --bin squall --features all` (or SQUALL=FILE) and these Debian packages:
#     apt-get install --no-install-recommends chromium nodejs npm python3 redis-server
# Installs playwright-core from npm into target/page. Pages and screenshots go to target/page/report.
#
# Environment: SQUALL, CHROMIUM (default: /usr/bin/chromium)
#
# Exit status: 0 passed, 1 failed, 2 a prerequisite is missing.
set -euo pipefail

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../../../.." && pwd)
cd "$root"
squall=${SQUALL:-$root/target/debug/squall}
work=$root/target/page

missing() {
    echo "inconclusive: $*" >&2
    exit 2
}

[ -x "$squall" ] || missing "no $squall: cargo build --bin squall --features all"
for program in node npm python3 redis-server "${CHROMIUM:-/usr/bin/chromium}"; do
    command -v "$program" >/dev/null || missing "no $program"
done
mkdir -p "$work/report"
if [ ! -d "$work/node_modules/playwright-core" ]; then
    npm install --prefix "$work" --no-audit --no-fund --no-save playwright-core@1.65.1 >"$work/npm.log" 2>&1 ||
        missing "npm: see $work/npm.log"
fi

reports=target/page/report
system=scenarios/postgres-compose
"$squall" run "$system/kill-follower.yaml" --record "$reports/run.json" --html "$reports/passed.html" >/dev/null
# This scenario is expected to fail.
"$squall" run "$system/shrunk-restless.yaml" --html "$reports/failed.html" >/dev/null || [ $? -eq 1 ]
# Multiply the requests by 100 without changing the duration.
node -e '
const fs = require("node:fs");
const record = JSON.parse(fs.readFileSync(0));
record.requests = record.requests.flatMap((one) => Array.from({length: 100}, (_, at) =>
  ({...one, sent_us: one.sent_us + 200 * at, latency_us: one.latency_us + 40 * at})));
fs.writeFileSync(1, JSON.stringify(record));' <"$reports/run.json" >"$reports/many.json"
"$squall" report "$reports/many.json" --html "$reports/many.html"

# Add markup, a truncated body and a binary body.
node -e '
const fs = require("node:fs");
const record = JSON.parse(fs.readFileSync(0));
const markup = "</script><img src=x onerror=alert(1)>";
const request = {headers: [[markup, markup]], body: `{"id":12345678901234567890,"a":"${markup}…`, body_bytes: 9000};
record.exchanges = {0: {method: markup, url: markup, request, response: [200, {headers: [], body: "", body_bytes: 77}], error: markup}};
record.log.lines.unshift({at_us: 0, host: markup, text: markup});
fs.writeFileSync(1, JSON.stringify(record));' <"$reports/run.json" >"$reports/hostile.json"
"$squall" report "$reports/hostile.json" --html "$reports/hostile.html"

"$squall" run "$system/kill-follower.yaml" --seed 2 --record "$reports/other.json" >/dev/null
"$squall" compare "$reports/run.json" "$reports/other.json" --html "$reports/compared.html" >/dev/null || [ $? -eq 1 ]
"$squall" sweep "$system/shrunk-restless.yaml" --seeds 1 --html "$reports/swept.html" >/dev/null 2>&1 || [ $? -eq 1 ]
"$squall" report sim/report/tests/it/workload.json --html "$reports/workload.html"

# Redis loses writes without its append-only file.
mkdir -p "$work/shop"
cp sim/cli/tests/orders/app.py "$work/shop"
cat >"$work/shop/compose.yaml" <<'EOF'
services:
  api:
    image: python:3.11-slim
    x-squall: {use: installed}
    command: python3 /app.py api
    environment: {BUG: none}
    ports: ["8000:8000"]
    volumes: ["./app.py:/app.py:ro"]
    depends_on: [redis]
  redis: {image: "redis:7", x-squall: {use: installed}, command: redis-server}
EOF
(cd "$work/shop" && "$squall" run . --experiment 'kill redis' --html ../report/lost.html >/dev/null 2>&1) || [ $? -eq 1 ]
(cd "$work/shop" && rm -rf squall && "$squall" run . --html ../report/experiments.html >/dev/null 2>&1) || [ $? -eq 1 ]

NODE_PATH=$work/node_modules node sim/report/tests/page/page.js "$reports" "$reports"/{passed,failed,many,compared,swept,workload,hostile,lost,experiments}.html
[ "${1:-}" != --picture ] || cp "$reports/picture.png" docs/src/report.png
