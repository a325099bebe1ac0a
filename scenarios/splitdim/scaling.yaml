scenario: scaling
description: >
  SplitDim is scaled up and down under load, as in the course. The balances must stay correct regardless of when a pod
  terminates.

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

  - phase: up and down
    for: 32s
    steps:
      - {at: 1s, scale: {splitdim: 6}}
      - {at: 8s, scale: {splitdim: 1}}
      - {at: 16s, scale: {splitdim: 4}}
      - {at: 24s, scale: {splitdim: 2}}
    load: on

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
