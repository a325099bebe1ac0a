scenario: sophia-shrunk
description: A power loss soon after a database is created leaves it unable to open. See BUG.md.
seed: 1
expected: {failures: [nodes-serve]}
system:
  compose: compose.yml
  override: {services: {store: {environment: {WORKAROUNDS: "off"}}}}
  discard_unsynced: data
  startup_timeout: 2s
workload: {generate: set, client: python3 /client.py, service: store}
phases:
  - phase: workload
    for: 1s
    steps:
      - {at: 500ms, for: 200ms, power_off: store}
