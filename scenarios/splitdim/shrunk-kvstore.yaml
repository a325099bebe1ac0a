# Failed check: bank/balances-sum-to-zero
# Replay: squall run scenarios/splitdim/shrunk-kvstore.yaml

scenario: shrunk-kvstore
description: >
  The store's connections are reset once, with several transfers in flight. Some puts are applied, but their responses are
  lost. The `kvstore` mode retries them and applies them twice. Every transfer returns 200, and the balances are wrong.

seed: 7
expected: {failures: [bank/balances-sum-to-zero]}

system:
  compose: docker-compose.yml
  environment: {KVSTORE_MODE: kvstore}
  use: {squall/kvstore: kvstore, squall/splitdim: splitdim, "*": emulator}

network: {latency: 2ms, jitter: 500us}

clients:
  - name: transfers
    post: http://localhost:8080/api/transfer
    no_effect: [400-499, 503]
    body: "{\"sender\":\"u${a}\",\"receiver\":\"u${b}\",\"amount\":${n}}"
    generate: {a: 1..20, b: 1..20, n: 1..100}
    distinct: [a, b]
    think_time: 1s
    users: 6

  - name: accounts
    get: http://localhost:8080/api/accounts
    think_time: 1s
    keep_body: true

phases:
  - phase: random faults
    for: 750ms
    steps:
      - {at: 50ms, reset: {to: kvstore}}

  - phase: quiet
    for: 300ms
    load: {transfers: off}

invariants:
  - bank/balances-sum-to-zero
