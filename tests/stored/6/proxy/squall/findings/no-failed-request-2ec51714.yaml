# Written by: csquall shrink outage.yaml --explore --seed 0 --failure no-failed-request
# Failed check: no-failed-request
# Before: 1 step, 3 phases, 4.5s, 3 containers, at most 10 requests
# After 23 runs: 1 step, 1 phase, 100ms, 2 containers, at most 1 request
# Replay: csquall run squall/findings/no-failed-request-2ec51714.yaml
# Trace when this was written: 66b4275159c4faf5

scenario: outage-shrunk
description: "Shrunk from outage at seed 0: no-failed-request fails."
seed: 0
expected: {failures: no-failed-request}

finding:
  format: 6
  source: outage.yaml
  signature: no-failed-request
  size: 0
  failed: 10
  passed: 0
  measured_with: [--explore]
  digest: b35149cf0d621c66
  gaps:
    - backup had no traffic
    - backup was replaced by the stub
    - gateway was emulated
    - primary was replaced by the stub

allow_ineffective_faults: true
system: {compose: ../../compose.yaml, exclude: backup}

clients:
  - {name: browser, get: http://localhost:8000/, rate: 1/m}

phases:
  - phase: outage
    for: 100ms
    steps:
      - {for: 100ms, kill: primary}

invariants: [no-failed-request]
recovery: {quiet: 3s, within: 2m}
