scenario: walkthrough
description: >
  The first steps of the original exercise, with one pod and one user: two transfers, a call to `clear`, and then the
  store is scaled to zero. A transfer must then fail before its deadline. The `kvstore` mode retries indefinitely.

system:
  kubernetes: [k8s/kvstore.yaml, k8s/splitdim.yaml, k8s/mode-transactionalkvstore.yaml]
  use: {localhost/kvstore: kvstore, localhost/splitdim: splitdim}
  scale: {splitdim: 1}

seed: 1

clients:
  - {name: a-to-b, post: 'http://localhost:30080/api/transfer', body: '{"sender":"a","receiver":"b","amount":1}', think_time: 100ms, timeout: 12s}
  - {name: b-to-c, post: 'http://localhost:30080/api/transfer', body: '{"sender":"b","receiver":"c","amount":1}', think_time: 100ms, timeout: 12s}
  - {name: clear, get: 'http://localhost:30080/api/clear', think_time: 100ms, keep_body: true, backend: '$[0].sender', database: '$[0].receiver', value: '$[0].amount'}

phases:
  - {phase: settle, for: 5s, load: off}
  - {phase: the first transfer, requests: 1, load: {a-to-b: on, b-to-c: off, clear: off}, expect: {success: 100%}}
  - {phase: the second transfer, requests: 1, load: {a-to-b: off, b-to-c: on, clear: off}, expect: {success: 100%}}
  - phase: clear debts
    requests: 1
    load: {a-to-b: off, b-to-c: off, clear: on}
    expect: {success: 100%, only_backends: [c], only_databases: [a], values: [1]}
  - {phase: remove the store, for: 2s, load: off, steps: [{scale: {kvstore: 0}}]}
  - phase: the store is gone
    for: 15s
    load: {a-to-b: on, b-to-c: off, clear: off}
    expect:
      success: 0%

invariants:
  - answered-within: {client: a-to-b, deadline: 12s}

# The liveness probe does not depend on the store.
exits: {'splitdim*': never}

variants:
  local:
    system: {kubernetes: [k8s/kvstore.yaml, k8s/splitdim.yaml, k8s/mode-local.yaml]}
    phases: {the store is gone: {expect: {success: 100%}}}   # this mode does not use the store
  kvstore:
    system: {kubernetes: [k8s/kvstore.yaml, k8s/splitdim.yaml, k8s/mode-kvstore.yaml]}
    expected: {failures: [answered-within]}
  resilientkvstore:
    system: {kubernetes: [k8s/kvstore.yaml, k8s/splitdim.yaml, k8s/mode-resilientkvstore.yaml]}
  transactionalkvstore: {}
