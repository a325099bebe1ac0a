scenario: fuzz
description: >
  A short run with light load and no faults of its own. The property-based tests in tests/it/fuzz.rs add generated
  faults to its first phase. After all faults are healed, the balances must be correct.

system:
  compose: docker-compose.yml
  use: {squall/kvstore: kvstore, squall/splitdim: splitdim, "*": emulator}

# High latency, so that even under light load a fault is likely to interrupt a transfer.
network: {latency: 20ms, jitter: 2ms}

clients:
  - name: transfers
    post: http://localhost:8080/api/transfer
    no_effect: [400-499, 503]
    headers: {content-type: application/json}
    body: '{"sender":"u${a}","receiver":"u${b}","amount":${n}}'
    generate: {a: 1..20, b: 1..20, n: 1..100}
    distinct: [a, b]
    think_time: 10ms
    users: 3
    timeout: 30s
  - {name: accounts, get: 'http://localhost:8080/api/accounts', think_time: 5s, keep_body: true}
  - {name: clear, get: 'http://localhost:8080/api/clear', think_time: 5s, keep_body: true}

phases:
  - phase: transfers
    for: 4s

  - phase: quiet
    for: 40s
    load: {transfers: off}

invariants:
  - bank/balances-sum-to-zero
  - bank/acknowledged-exactly-once
  - bank/no-failed-applied
  - bank/indeterminate-at-most-once
  - bank/clear-settles

variants:
  resilientkvstore:
    system: {environment: {KVSTORE_MODE: resilientkvstore}}
  transactionalkvstore: {}
