scenario: race
description: A threaded server loses an update. `--explore` injects CPU stress, which makes that more likely.

system: {compose: docker-compose.yml, use: {one: {run: [python3, count.py]}}}

clients:
  - {name: writer, post: 'http://localhost:8000/', rate: 50/s, operation: {f: add, value: 1}}
  - {name: reader, get: 'http://localhost:8000/', rate: 2/s, operation: {f: read, value: $.count}}

phases:
  - {phase: well, for: 2s}
  - {phase: all, for: 3s, explore: {faults: [stress], duration: 1s..3s}}
  - {phase: after, for: 1s}

invariants:
  - counter: {max_lag: 0s}
