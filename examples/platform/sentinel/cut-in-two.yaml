scenario: cut-in-two
description: >
  A partition separates the Redis master and the application from two of the three Sentinels, which promote a new
  master. Both masters accept writes. After the partition heals, the old master resyncs from the new one and discards
  the visits it acknowledged during the partition.

system:
  compose: docker-compose.yml
  use: {redis: installed, visits: installed}

clients:
  - {name: visitors, post: http://localhost:8080/, rate: 5/s, timeout: 3s, operation: {f: add, value: 1}}
  - {name: owner, get: http://localhost:8080/, rate: 2/s, timeout: 3s, operation: {f: read, value: $.visits}}

phases:
  - phase: baseline
    for: 10s
  - phase: partitioned
    for: 15s
    steps:
      - partition: {between: [redis1, sentinel1, visits], and: [redis2, redis3, sentinel2, sentinel3]}
        for: 15s
  - phase: healed
    for: 20s

invariants:
  - counter: {max_lag: 0s}
expected: {failures: [counter]}

variants:
  copied:
    description: A visit is acknowledged only after it is replicated, so no acknowledged visit is lost.
    system: {environment: {COPIES: 1}}
    expected: {failures: []}
