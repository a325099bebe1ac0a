scenario: rolling-update
description: >
  A new SplitDim version is rolled out under load. Then the store's pod is deleted and recreated with its volume.

system:
  kubernetes: [k8s/kvstore.yaml, k8s/splitdim.yaml, k8s/mode-transactionalkvstore.yaml]
  use: {localhost/kvstore: kvstore, localhost/splitdim: splitdim}

# Cross-zone latency, so that some packets are always in flight.
network: {latency: 2ms, jitter: 500us}

seed: 4

clients:
  - name: transfers
    post: http://localhost:30080/api/transfer
    no_effect: [400-499, 503]
    headers: {content-type: application/json}
    body: '{"sender":"u${a}","receiver":"u${b}","amount":${n}}'
    generate: {a: 1..20, b: 1..20, n: 1..100}
    distinct: [a, b]
    think_time: 50ms
    users: 8
    keep_alive: true   # open connections outlast the preStop hook, so transfers are in flight at SIGTERM
    timeout: 30s
  - {name: accounts, get: 'http://localhost:30080/api/accounts', think_time: 1s, keep_body: true}
  - {name: clear, get: 'http://localhost:30080/api/clear', think_time: 1s, keep_body: true}

phases:
  - phase: settle
    for: 5s
    load: {transfers: off}

  - phase: a new version
    for: 20s
    steps:
      - {at: 1s, set_image: {splitdim: 'localhost/splitdim:next'}}
    load: on

  - phase: a new pod for the store
    for: 15s
    steps:
      - {at: 1s, delete_pod: kvstore-0}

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

variants:
  local:
    system: {kubernetes: [k8s/kvstore.yaml, k8s/splitdim.yaml, k8s/mode-local.yaml]}
    expected: {failures: [bank/acknowledged-exactly-once, bank/clear-settles]}
  kvstore:
    system: {kubernetes: [k8s/kvstore.yaml, k8s/splitdim.yaml, k8s/mode-kvstore.yaml]}
  resilientkvstore:
    system: {kubernetes: [k8s/kvstore.yaml, k8s/splitdim.yaml, k8s/mode-resilientkvstore.yaml]}
  transactionalkvstore: {}
