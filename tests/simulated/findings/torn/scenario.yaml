scenario: torn
description: A written step kills a program while it replaces a file. An edit that delays the program hides the failure.

system: {compose: docker-compose.yml, use: {store: {run: [python3, store.py]}}}

phases:
  - {phase: faults, for: 3s, steps: [{at: 1s, kill: store, for: 100ms}]}
  - {phase: recovery, for: 10s}
  - {phase: audit, workload: {service: store, command: 'test -s /tmp/state'}}
