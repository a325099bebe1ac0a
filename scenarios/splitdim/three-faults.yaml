scenario: three-faults
description: >
  Money transfers through nginx, two replicas and a store, under packet loss, a partition and a crash.

system:
  compose: docker-compose.yml
  use: {squall/kvstore: kvstore, squall/splitdim: splitdim, "*": emulator}

# Cross-zone latency, so that some packets are always in flight.
network: {latency: 2ms, jitter: 500us}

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
    backend: {header: X-Upstream-Addr}
  - {name: accounts, get: 'http://localhost:8080/api/accounts', think_time: 1s, keep_body: true}

phases:
  - phase: packet loss
    for: 5s
    steps:
      - {at: 1s, loss: {percent: 25%, target: kvstore}, for: 4s}

  - phase: partition
    for: 5s
    steps:
      - {at: 1s, partition: {between: splitdim1, and: kvstore}, for: 3s}

  - phase: crash
    for: 5s
    steps:
      - {at: 3s, kill: splitdim2, for: 2s}

  - phase: recovery
    for: 5s

  # The balances are checked once no transfer can still take effect.
  - phase: quiet
    for: 15s
    load: {transfers: off}

invariants:
  - bank/balances-sum-to-zero
  - balanced-after-recovery: {within: 2s}

variants:
  buggy:
    description: A transfer is two writes, each retried after an error.
    system: {environment: {KVSTORE_MODE: resilientkvstore}}
    seed: 1
    expected: {failures: [bank/balances-sum-to-zero]}
  fixed:
    description: A transfer is one transaction with an idempotency key.
    system: {environment: {KVSTORE_MODE: transactionalkvstore}}
