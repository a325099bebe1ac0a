scenario: explore-etcd
description: >
  Tests etcd itself, through the JSON API of each member. The leader is killed, loses power, is isolated and is paused.
  With --explore, random faults follow, up to two at a time.

system:
  compose: docker-compose.yml
  use: {squall/etcd: etcd, squall/counter: counter, "*": emulator}
  exclude: [counter1, counter2, counter3, nginx]

# Cross-zone latency, so that some packets are always in flight.
network: {latency: 2ms, jitter: 500us}

seed: 2

# The API takes keys and values in base64, so their lengths are multiples of four.
clients:
  - &registers
    name: registers0
    base_url: http://etcd0:2379
    rate: 2/s
    timeout: 5s
    generate: {k: 1..4, old: 100000..999999, new: 100000..999999}
    flow:
      - post:
          url: /v3/kv/range
          json: {key: 'key${k}'}
          # The match is empty if the key does not exist.
          operation: {f: read, key: '${k}', value: {matches: '(?:"value":"|$)([^"]*)'}}
      - post:
          url: /v3/kv/put
          json: {key: 'key${k}', value: 'vv${old}'}
          operation: {f: write, key: '${k}', value: 'vv${old}'}
      - post:
          url: /v3/kv/txn
          json:
            compare: [{key: 'key${k}', target: VALUE, value: 'vv${old}'}]
            success: [{request_put: {key: 'key${k}', value: 'vv${new}'}}]
          operation: {f: cas, key: '${k}', value: ['vv${old}', 'vv${new}'], confirmed_by: '"succeeded":true'}
  - {<<: *registers, name: registers1, base_url: 'http://etcd1:2379'}
  - {<<: *registers, name: registers2, base_url: 'http://etcd2:2379'}

  # A key outlives the first TTL of its renewed lease. Because of `timeout`, the read ends within a TTL of the renewal.
  - &leases
    name: leases0
    base_url: http://etcd0:2379
    rate: 1/s
    timeout: 200ms
    generate: {k: 1000000..9999999}
    flow:
      - post: {url: /v3/lease/grant, json: {TTL: 5}, capture: {json: $.ID, as: lease}}
      - post: {url: /v3/kv/put, json: {key: 'lease${k}', lease: '${lease}'}}
      - think: 2s
      # A stream reports an error with status 200.
      - post: {url: /v3/lease/keepalive, json: {ID: '${lease}'}, operation: {f: renew, confirmed_by: '"result"'}}
      - think: 4500ms
      - post: {url: /v3/kv/range, json: {key: 'lease${k}'}, expect: {json: {$.count: 1}}}
  - {<<: *leases, name: leases1, base_url: 'http://etcd1:2379'}
  - {<<: *leases, name: leases2, base_url: 'http://etcd2:2379'}

roles:
  leader: {among: 'etcd*', last_logged: became leader at term}

phases:
  - phase: leader faults
    for: 30s
    steps:
      - {at: 4s, kill: leader, for: 3s}
      - {at: 11s, power_off: leader, for: 3s}
      - {at: 18s, isolate: leader, for: 5s}
      - {at: 25s, pause: leader, for: 3s}

  - phase: random faults
    for: 30s
    explore:
      services: [etcd*]
      max_concurrent: 2
      duration: 200ms..8s

  - phase: recovered
    for: 15s

invariants:
  - linearizable: {of: 'registers*', initial: ''}
  - etcd/one-leader-per-term
