scenario: walkthrough
description: >
  The steps of the original exercise on Kubernetes: deploy the system, then check that all three pods respond on port
  30180, that etcd has three members, and that the increments are consecutive.

system:
  kubernetes: [k8s/etcd.yaml, k8s/counter.yaml]
  use: {localhost/counter: counter, "*": emulator}

seed: 1

clients:
  - {name: static, get: 'http://localhost:30180/static', think_time: 500ms, backend: $.pod}
  - {name: health, get: 'http://localhost:30180/healthz', think_time: 1s, value: {matches: 'etcd members = ([0-9]+)'}}
  - name: increments
    post: http://localhost:30180/increment
    no_effect: [400-499, 503]
    think_time: 200ms
    users: 3
    timeout: 30s
    operation: {f: increment, value: &count {matches: 'count value = ([0-9]+)'}}
  - {name: fetches, get: 'http://localhost:30180/fetch', think_time: 1s, backend: $.pod, operation: {f: read, value: *count}}

phases:
  - phase: endpoints propagate
    for: 2s
    load: off

  - phase: members
    for: 3s
    load: {health: on}
    expect:
      values: [3]

  - phase: requests
    for: 15s
    load: on
    expect:
      success: 100%
      distinct_backends: 3

  - phase: quiet
    for: 5s
    load: {increments: off}

invariants:
  - linearizable
  - counter: {max_lag: 0s}
  - etcd/one-leader-per-term
  - no-failed-request
