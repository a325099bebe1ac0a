# Failed check: linearizable
# Replay: squall run scenarios/ha-counter/shrunk-lock-early-release.yaml

scenario: shrunk-lock-early-release
description: >
  The smallest run in which the original implementation loses an increment. No fault is injected. Two counters read the
  same value and both write its successor, so two clients receive the same count.

seed: 1
expected: {failures: [linearizable]}

system:
  compose: docker-compose.yml
  environment: {INCREMENT_MODE: lock-early-release}
  use: {squall/counter: counter, squall/etcd: etcd, "*": emulator}
  exclude: etcd1

network: {latency: 2ms, jitter: 500us}

clients:
  - name: increments
    post: http://localhost:8080/increment
    no_effect: [400-499, 503]
    think_time: 400ms
    users: 6
    operation: {f: increment, value: &count {matches: 'count value = ([0-9]+)'}}

  - name: fetches
    get: http://localhost:8080/fetch
    think_time: 500ms
    operation: {f: read, value: *count}

phases:
  - phase: increments
    for: 2.9s

invariants:
  - linearizable
