scenario: store-missing
description: >
  The store is not deployed, so transfers must fail before their deadline. The `kvstore` mode retries indefinitely, even
  after the client has disconnected.

system:
  compose: docker-compose.yml
  use: {squall/kvstore: kvstore, squall/splitdim: splitdim, "*": emulator}
  exclude: [kvstore]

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
  - phase: transfers
    for: 12s
    expect:
      status: {503: '> 0%'}

  - phase: quiet
    for: 20s
    load: {transfers: off}

invariants:
  - answered-within: {client: transfers, deadline: 12s}
  - bounded-retries: {requests: transfers, calls: [calls1, calls2], at_most: 24}

variants:
  local:
    system: {environment: {KVSTORE_MODE: local, FRONT: one}}
    phases: {transfers: {expect: {status: {503: 0%}}}}   # this mode does not use the store
  kvstore:
    system: {environment: {KVSTORE_MODE: kvstore}}
    expected: {failures: [answered-within, bounded-retries]}
  resilientkvstore:
    system: {environment: {KVSTORE_MODE: resilientkvstore}}
  transactionalkvstore: {}
