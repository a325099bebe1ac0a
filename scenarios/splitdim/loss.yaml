scenario: loss
about: >
  A quarter of the packets of the store is lost.

system:
  compose: docker-compose.yml
  programs: {squall/kvstore: kvstore, squall/splitdim: splitdim}

# Between two zones of a provider, so that there is always something on its way.
network: {latency: 2ms, jitter: 500us}

seed: 5

clients:
  - name: transfers
    post: http://localhost:8080/api/transfer
    headers: {content-type: application/json}
    body: '{"sender":"u${a}","receiver":"u${b}","amount":${n}}'
    draw: {a: 1..20, b: 1..20, n: 1..100}
    differ: [a, b]
    every: 50ms
    users: 8
    timeout: 30s
  - {name: accounts, get: 'http://localhost:8080/api/accounts', every: 1s, keep_body: true}
  - {name: clear, get: 'http://localhost:8080/api/clear', every: 1s, keep_body: true}
  - {name: calls1, get: 'http://splitdim1:8080/metrics', every: 1s, value: {metric: splitdim_store_calls_total}}
  - {name: calls2, get: 'http://splitdim2:8080/metrics', every: 1s, value: {metric: splitdim_store_calls_total}}

phases:
  - phase: transfers
    for: 12s
    steps:
      - {at: 2s, loss: {percent: 25%, of: kvstore}, for: 10s}

  - phase: quiet
    for: 20s
    load: {transfers: off}

invariants:
  - balances-sum-to-zero
  - acknowledged-exactly-once
  - refused-not-at-all
  - unknown-at-most-once
  - clear-settles
  - answered-within: {client: transfers, deadline: 12s}
  - bounded-retries: {requests: transfers, calls: [calls1, calls2], at_most: 24}

variants:
  local:
    system: {environment: {KVSTORE_MODE: local, FRONT: one}}
    # It asks no store, so what befalls that shows nothing.
    verdict: unknown
  kvstore:
    system: {environment: {KVSTORE_MODE: kvstore}}
    fails: [balances-sum-to-zero, acknowledged-exactly-once]
  resilientkvstore:
    system: {environment: {KVSTORE_MODE: resilientkvstore}}
    fails: [balances-sum-to-zero, acknowledged-exactly-once]
  transactionalkvstore: {}
