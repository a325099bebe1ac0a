scenario: unsynced
description: A server acknowledges writes before they are on disk. With `--explore`, a power loss discards some.

system: {compose: docker-compose.yml, use: {store: {run: [python3, store.py]}}}

clients:
  - {name: writer, post: 'http://localhost:8000/', rate: 5/s, operation: {f: add, value: 1}}
  - {name: reader, get: 'http://localhost:8000/', rate: 2/s, operation: {f: read, value: $.count}}

phases:
  - {phase: healthy, for: 2s}
  - {phase: faults, for: 6s, explore: {faults: [kill, pause, power_off], duration: 1s..2s}}
  - {phase: recovery, for: 5s}

invariants:
  - counter: {max_lag: 0s}
