# Written by: squall shrink scenarios/ha-counter/steady.yaml --variant lock-early-release --seed 0
# What fails: increments-linearizable
# Before: 0 steps, 2 phases, 18s, 7 containers, at most 1243 requests
# After 76 runs: 0 steps, 1 phase, 2.9s, 6 containers, at most 54 requests
# Replay: squall run scenarios/ha-counter/shrunk-lock-early-release.yaml

scenario: shrunk-lock-early-release
about: >
  The smallest run in which the original loses an increment. There is no fault in it. Two counters read 32
  within ten milliseconds, and both write 33. Two clients get the answer 33. The README has a picture of it.

seed: 7
fails: [increments-linearizable]

system:
  compose: docker-compose.yml
  environment: {INCREMENT_MODE: lock-early-release}
  programs: {squall/counter: counter, squall/etcd: etcd, squall/witness: witness}
  without: etcd1

network: {latency: 2ms, jitter: 500us}

clients:
  - name: increments
    post: http://localhost:8080/increment
    every: 400ms
    users: 6
    value: {matches: "count value = ([0-9]+)"}

  - name: fetches
    get: http://localhost:8080/fetch
    every: 500ms
    value: {matches: "count value = ([0-9]+)"}

phases:
  - phase: increments
    for: 2.9s

invariants:
  - increments-linearizable
