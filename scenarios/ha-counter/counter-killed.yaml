scenario: counter-killed
about: >
  A counter is killed while it counts. With a lock, the others wait until the dead counter's lease ends. Without
  a lock nobody waits.

system:
  compose: docker-compose.yml
  programs: {squall/etcd: etcd, squall/counter: counter, squall/witness: witness}

# Between two zones of a provider, so that there is always something on its way.
network: {latency: 2ms, jitter: 500us}

seed: 0

clients:
  - name: increments
    post: http://localhost:8080/increment
    every: 50ms
    users: 6
    timeout: 30s
    backend: {header: X-Upstream-Addr}
    value: {matches: 'count value = ([0-9]+)'}
  - {name: fetches, get: 'http://localhost:8080/fetch', every: 500ms, timeout: 30s, value: {matches: 'count value = ([0-9]+)'}}

phases:
  - phase: increments
    for: 18s
    steps:
      - {at: 3s, kill: counter1, for: 6s}
      - {at: 12s, kill: counter2, for: 2s}

  - phase: quiet
    for: 8s
    load: {increments: off}

invariants:
  - increments-linearizable
  - increments-add-up
  - one-leader-a-term
  - answered-within: {client: increments, deadline: 12s}

variants:
  coalesced: {}
  cas:
    system: {environment: {INCREMENT_MODE: cas}}
  lock:
    system: {environment: {INCREMENT_MODE: lock}}
  lock-early-release:
    system: {environment: {INCREMENT_MODE: lock-early-release}}
    fails: [increments-linearizable, increments-add-up]
