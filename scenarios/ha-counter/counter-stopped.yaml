scenario: counter-stopped
description: >
  Two counter instances are stopped gracefully, one after the other. Each completes its in-flight requests.

allow_failure:
  rate: 35%
  checks: success in "increments"
  reason: If an instance closes an idle connection while nginx sends a POST on it, nginx returns 502.

system:
  compose: docker-compose.yml
  use: {squall/etcd: etcd, squall/counter: counter, "*": emulator}

# Cross-zone latency, so that some packets are always in flight.
network: {latency: 2ms, jitter: 500us}

seed: 2

clients:
  - name: increments
    post: http://localhost:8080/increment
    no_effect: [400-499, 503]
    think_time: 50ms
    users: 6
    timeout: 30s
    backend: {header: X-Upstream-Addr}
    operation: {f: increment, value: &count {matches: 'count value = ([0-9]+)'}}
  - {name: fetches, get: 'http://localhost:8080/fetch', think_time: 500ms, timeout: 30s, operation: {f: read, value: *count}}

phases:
  - phase: increments
    for: 16s
    steps:
      - {at: 3s, stop: counter1, for: 4s}
      - {at: 9s, stop: counter2, for: 4s}
    expect:
      success: 100%

  - phase: quiet
    for: 8s
    load: {increments: off}

invariants:
  - linearizable
  - counter: {max_lag: 0s}
  - etcd/one-leader-per-term
  - answered-within: {client: increments, deadline: 12s}
