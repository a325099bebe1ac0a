scenario: quorum-loss
about: >
  Two of the three members of etcd die, and are back after six seconds. Without a majority nothing can be
  counted, and no answer may say that it was. /healthz reports the problem, and the counters stay alive.

system:
  compose: docker-compose.yml
  programs: {squall/etcd: etcd, squall/counter: counter, squall/witness: witness}

# Between two zones of a provider, so that there is always something on its way.
network: {latency: 2ms, jitter: 500us}

seed: 3

clients:
  - name: increments
    post: http://localhost:8080/increment
    every: 50ms
    users: 6
    timeout: 30s
    backend: {header: X-Upstream-Addr}
    value: {matches: 'count value = ([0-9]+)'}
  - {name: fetches, get: 'http://localhost:8080/fetch', every: 500ms, timeout: 30s, value: {matches: 'count value = ([0-9]+)'}}
  - {name: health, get: 'http://localhost:8080/healthz', every: 1s, timeout: 30s}
  - {name: alive, get: 'http://localhost:8080/livez', every: 1s, timeout: 30s}

roles:
  leader: {of: 'etcd*', last_said: became leader at term}
  follower: {of: 'etcd*', not: leader}

phases:
  - phase: increments
    for: 18s
    steps:
      - {at: 3s, kill: [leader, follower], for: 6s}
    expect:
      longest_outage: < 12s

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
