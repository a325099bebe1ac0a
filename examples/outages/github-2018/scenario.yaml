scenario: github-2018
description: >
  The east coast is partitioned for 43 s. The west coast standby is promoted without the east's latest writes, which are
  lost when the partition heals.

system:
  compose: docker-compose.yml
  use: {site: {stub: {calls: []}}, "*": emulator}

links:
  - {between: west, and: [east, haproxy, etcd], latency: 30ms}

clients:
  - {name: writes, post: 'http://localhost:8080/', rate: 5/s, timeout: 10s, operation: {f: add, value: 1}}
  - {name: reads, get: 'http://localhost:8080/', rate: 1/s, timeout: 10s, operation: {f: read, value: $.users}}

phases:
  - phase: settle
    for: 15s
    load: off
  - phase: before
    for: 10s
    load: on
    expect: {success: 100%}
  - phase: 43 seconds
    for: 43s
    steps: [{partition: {between: [east, haproxy], and: [west, etcd]}, for: 43s}]
  - phase: both coasts again
    for: 30s

invariants: [counter: {max_lag: 0s}]

expected: {failures: [counter]}

variants:
  fixed:
    description: The west coast member is never promoted automatically (`nofailover`).
    system: {environment: {WEST: stays-in-the-east}}
    expected: {verdict: passed, failures: []}
