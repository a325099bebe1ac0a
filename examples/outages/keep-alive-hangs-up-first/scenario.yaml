scenario: keep-alive-hangs-up-first
description: >
  A load balancer keeps idle connections for 60 s, but its upstream closes them after 5 s. A request that races with the
  close returns 502.

system: {compose: docker-compose.yml, use: {"*": emulator}}

# Cross-zone latency.
network: {latency: 1ms, jitter: 1ms}

clients:
  - {name: job, post: 'http://localhost:8080/', rate: 0.2/s, timeout: 5s}

phases:
  - phase: a job that posts every 5 s
    for: 5m
    expect: {success: 100%}

expected: {failures: [success in "a job that posts every 5 s"]}

variants:
  fixed:
    description: The upstream's keep-alive timeout is longer than the load balancer's.
    system: {environment: {API: api-fixed}}
    expected: {verdict: passed, failures: []}
