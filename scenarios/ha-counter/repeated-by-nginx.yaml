scenario: repeated-by-nginx
description: >
  Like counter-killed, but increments use GET, as the original's curl and hey commands do. nginx retries a GET when its
  upstream is killed, so the increment is applied twice and the client sees a skipped value.

system:
  compose: docker-compose.yml
  use: {squall/etcd: etcd, squall/counter: counter, "*": emulator}

# Cross-zone latency, so that some packets are always in flight.
network: {latency: 2ms, jitter: 500us}

seed: 0
expected: {failures: [linearizable, counter]}

clients:
  - name: increments
    get: http://localhost:8080/increment
    no_effect: [400-499, 503]
    think_time: 20ms
    users: 6
    timeout: 30s
    backend: {header: X-Upstream-Addr}
    operation: {f: increment, value: &count {matches: 'count value = ([0-9]+)'}}
  - {name: fetches, get: 'http://localhost:8080/fetch', think_time: 500ms, timeout: 30s, operation: {f: read, value: *count}}

phases:
  - phase: increments
    for: 13s
    steps:
      - {at: 3s, kill: counter1, for: 2s}
      - {at: 6s, kill: counter2, for: 2s}
      - {at: 9s, kill: counter3, for: 2s}

  - phase: quiet
    for: 8s
    load: {increments: off}

invariants:
  - linearizable
  - counter: {max_lag: 0s}
