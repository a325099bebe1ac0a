scenario: redis-empty-master
description: >
  A Redis master without persistence restarts quickly with an empty dataset. Its replica resyncs and loses its data too.

system:
  compose: docker-compose.yml
  use: {redis: installed, app: installed}

clients:
  - {name: buyers, post: http://localhost:8080/basket, rate: 5/s, timeout: 5s, operation: {f: add, value: 1}}
  - {name: readers, get: http://localhost:8080/basket, rate: 1/s, timeout: 5s, operation: {f: read, value: $.items}}

phases:
  - phase: the replica copies the master
    for: 10s
    load: off
  - phase: buying
    load: on
    for: 10s
  - phase: the master starts again
    for: 20s
    load: {buyers: off}
    steps: [restart: master]

invariants:
  - counter: {max_lag: 0s}
expected: {failures: [counter]}

variants:
  fixed:
    description: Both servers persist writes to an append-only file.
    system: {environment: {APPENDONLY: "yes"}}
    expected: {verdict: passed, failures: []}
