scenario: puts-aborted-33
description: >
  A third of the puts return 500 and are not applied. This is the course's Istio fault. The transactional mode sends no
  puts, so its transactions are aborted at the same rate.

system:
  compose: docker-compose.yml
  use: {squall/kvstore: kvstore, squall/splitdim: splitdim, "*": emulator}

# Cross-zone latency, so that some packets are always in flight.
network: {latency: 2ms, jitter: 500us}

seed: 4

clients:
  - name: transfers
    post: http://localhost:8080/api/transfer
    no_effect: [400-499, 503]
    headers: {content-type: application/json}
    body: '{"sender":"u${a}","receiver":"u${b}","amount":${n}}'
    generate: {a: 1..20, b: 1..20, n: 1..100}
    distinct: [a, b]
    think_time: 50ms
    users: 8
    timeout: 30s
  - {name: accounts, get: 'http://localhost:8080/api/accounts', think_time: 1s, keep_body: true}
  - {name: clear, get: 'http://localhost:8080/api/clear', think_time: 1s, keep_body: true}
  - {name: calls1, get: 'http://splitdim1:8080/metrics', think_time: 1s, value: {metric: splitdim_store_calls_total}}
  - {name: calls2, get: 'http://splitdim2:8080/metrics', think_time: 1s, value: {metric: splitdim_store_calls_total}}

phases:
  # Inject before any connection exists: HTTP faults do not affect established connections.
  - phase: before
    for: 1s
    load: off
    steps:
      - {chaos: faults/kvstore-500.yaml, for: 13s}
      - {http: {port: 8081, path: /api/transaction, respond: 500, percent: 33%, target: kvstore}, for: 13s}

  - phase: transfers
    for: 12s
    load: on
    expect:
      # Aborted calls are retried, so transfers are slower but succeed.
      status: {503: < 3%}
      latency: {p90: '> 50ms'}

  - phase: quiet
    for: 20s
    load: {transfers: off}

invariants:
  - bank/balances-sum-to-zero
  - bank/acknowledged-exactly-once
  - bank/no-failed-applied
  - bank/indeterminate-at-most-once
  - bank/clear-settles
  - answered-within: {client: transfers, deadline: 12s}
  - bounded-retries: {requests: transfers, calls: [calls1, calls2], at_most: 24}

# Each mode sends either puts or transactions, so one of the two steps matches nothing.
allow_ineffective_faults: true

variants:
  local:
    allow_ineffective_faults: false
    system: {environment: {KVSTORE_MODE: local, FRONT: one}}
    phases: {transfers: {expect: null}}
    # This mode does not use the store, so a fault on the store is inconclusive.
    expected: {verdict: inconclusive}
  kvstore:
    system: {environment: {KVSTORE_MODE: kvstore}}
  resilientkvstore:
    system: {environment: {KVSTORE_MODE: resilientkvstore}}
  transactionalkvstore: {}
