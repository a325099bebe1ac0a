scenario: kubernetes
description: >
  On Kubernetes, one instance is partitioned from the store for 8 s. As on Docker, the balances stay correct.

system:
  kubernetes: [k8s]
  use: {localhost/kvstore: kvstore, localhost/splitdim: splitdim}

seed: 0

clients:
  - name: transfers
    post: http://localhost:30080/api/transfer
    no_effect: [400-499, 503]
    headers: {content-type: application/json}
    body: '{"sender":"u${a}","receiver":"u${b}","amount":${n}}'
    generate: {a: 1..20, b: 1..20, n: 1..100}
    distinct: [a, b]
    think_time: 50ms
    users: 2
    timeout: 30s
  - {name: accounts, get: 'http://localhost:30080/api/accounts', think_time: 1s, keep_body: true}
  - {name: clear, get: 'http://localhost:30080/api/clear', think_time: 1s, keep_body: true}

phases:
  - phase: transfers
    for: 12s
    steps:
      - {at: 2s, partition: {between: splitdim-1, and: kvstore}, for: 8s}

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
