scenario: cpu-limit-stalls
description: >
  A service uses a third of its CPU limit on average. But one request needs more than the quota of a 100 ms period, so
  it is throttled until the next period.

system: {kubernetes: api.yaml, use: {example.com/api: stub}}

# A request takes about 15 ms of CPU time.
cpu: {poll: 5ms}

# The request interval is not a multiple of the 100 ms CFS period, so arrival offsets within the period vary.
clients:
  - {name: users, get: 'http://localhost:30080/', rate: 1.9/s, timeout: 5s}

phases:
  - phase: settle
    for: 5s
    load: off
  - phase: light load
    for: 30s
    load: on
    expect: {latency: {p50: < 50ms}}

expected: {failures: [latency p50 in "light load"]}

variants:
  fixed:
    description: The container has a CPU request and no CPU limit.
    system: {kubernetes: api-fixed.yaml}
    expected: {verdict: passed, failures: []}
