scenario: restore
description: >
  The NFS option of the original exercise. With the load off, etcd is scaled to zero and the leader saves a snapshot to
  a shared volume. Without etcd, the counters become unready. etcd then restarts with empty disks, restores the
  snapshot, and the count continues.

system:
  kubernetes: [k8s/etcd-nfs.yaml, k8s/counter.yaml]
  use: {localhost/counter: counter, "*": emulator}

seed: 1

clients:
  - {name: static, get: 'http://localhost:30180/static', think_time: 500ms, backend: $.pod}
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

  - phase: counting
    for: 10s
    load: on
    expect:
      success: 100%

  # A counter is unready after three failed probes, 15 s apart.
  - phase: etcd is stopped
    for: 60s
    load: off
    steps:
      - {at: 2s, scale: {etcd: 0}}

  # /static does not use etcd. It fails because the Service has no ready endpoints.
  - phase: the counters are unready
    for: 5s
    load: {static: on}
    expect:
      success: 0%

  - phase: etcd restarts empty
    for: 40s
    load: off
    steps:
      - scale: {etcd: 3}

  - phase: counting again
    for: 10s
    load: on
    expect:
      success: 100%

  - phase: quiet
    for: 5s
    load: {increments: off}

# etcd/one-leader-per-term is omitted: a cluster restored from a snapshot is a new cluster and starts at term 1.
invariants:
  - linearizable
  - counter: {max_lag: 0s}
