# Failed check: bank/balances-sum-to-zero
# Replay: squall run scenarios/splitdim/shrunk-resilientkvstore.yaml

scenario: shrunk-resilientkvstore
description: >
  An instance loses power between the two puts of a single transfer, so only the sender's balance is updated. No retry
  policy helps, because the process that would retry is gone.

seed: 11
expected: {failures: [bank/balances-sum-to-zero]}

system:
  compose: docker-compose.yml
  environment: {KVSTORE_MODE: resilientkvstore}
  use: {squall/kvstore: kvstore, squall/splitdim: splitdim, "*": emulator}

network: {latency: 2ms, jitter: 500us}

clients:
  - name: transfers
    post: http://localhost:8080/api/transfer
    no_effect: [400-499, 503]
    body: "{\"sender\":\"u${a}\",\"receiver\":\"u${b}\",\"amount\":${n}}"
    generate: {a: 1..20, b: 1..20, n: 1..100}
    distinct: [a, b]
    think_time: 4s

  - name: accounts
    get: http://localhost:8080/api/accounts
    think_time: 10s
    keep_body: true

phases:
  - phase: random faults
    for: 48ms
    steps:
      - {at: 45ms, power_off: splitdim2, for: 100ms}

  - phase: quiet
    for: 31s
    load: {transfers: off}

invariants:
  - bank/balances-sum-to-zero
