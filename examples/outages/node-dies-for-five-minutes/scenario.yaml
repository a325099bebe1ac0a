scenario: node-dies-for-five-minutes
description: >
  The node that runs a service's only pod loses power. Kubernetes marks the node unreachable after 40 s, and reschedules
  the pod five minutes later.

system:
  kubernetes: web.yaml
  cluster: {nodes: [a, b]}
  use: {"*": emulator}

clients:
  - {name: users, get: 'http://localhost:30080/', rate: 1/s, timeout: 5s}

phases:
  - phase: the pod moves to a
    for: 10s
    load: off
    steps: [{drain: b, for: 5s}]
  - phase: before
    for: 10s
    load: on
    expect: {success: 100%}
  - phase: node a is down
    for: 7m
    steps: [power_off: a]
    expect: {longest_outage: < 2m}

# The pod may already be on node a when b is drained.
allow_ineffective_faults: true

expected: {failures: [longest outage in "node a is down"]}

variants:
  fixed:
    description: The API server runs with `--default-unreachable-toleration-seconds=30`.
    system: {cluster: {eviction: 30s}}
    expected: {verdict: passed, failures: []}
