scenario: redis-two-masters
description: >
  During a partition the shop keeps writing to the old master, while the Sentinels on the other side promote a new one.
  After the partition heals, the old master resyncs from the new one, and those orders are lost.

system:
  compose: docker-compose.yml
  use: {redis: installed, shop: installed}

clients:
  - {name: buyers, post: http://localhost:8080/orders, rate: 5/s, timeout: 5s, operation: {f: add, value: 1}}
  - {name: owner, get: http://localhost:8080/orders, rate: 1/s, timeout: 5s, operation: {f: read, value: $.orders}}

phases:
  - phase: baseline
    for: 10s
  - phase: partitioned
    for: 15s
    steps:
      - partition: {between: [redis1, sentinel1, shop], and: [redis2, redis3, sentinel2, sentinel3]}
        for: 15s
  - phase: healed
    for: 20s

invariants:
  - counter: {max_lag: 0s}
expected: {failures: [counter]}

variants:
  fixed:
    description: The shop acknowledges an order only after it is replicated.
    system: {environment: {COPIES: 1}}
    expected: {verdict: passed, failures: []}
