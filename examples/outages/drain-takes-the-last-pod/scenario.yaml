scenario: drain-takes-the-last-pod
description: >
  The nodes of a cluster are drained one after the other, as for an upgrade. A service's only pod is evicted before its
  replacement is ready.

system:
  kubernetes: web.yaml
  cluster: {nodes: [a, b]}
  use: {"*": emulator}

clients:
  - {name: users, get: 'http://localhost:30080/', rate: 10/s, timeout: 5s}

phases:
  - phase: settle
    for: 5s
    load: off
  - phase: before
    load: on
    for: 5s
    expect: {success: 100%}
  - phase: one node after the other
    for: 60s
    steps:
      - {at: 0s, drain: a, for: 30s}
      - {at: 30s, drain: b, for: 30s}
    expect: {success: 100%}

expected: {failures: [success in "one node after the other"]}

variants:
  fixed:
    description: The service has two pods and a PodDisruptionBudget that keeps one available.
    system: {kubernetes: [web.yaml, budget.yaml], scale: {my-nginx: 2}}
    expected: {verdict: passed, failures: []}
