scenario: jetstream
description: >
  A client publishes to a NATS JetStream stream while the server loses power. With `sync_interval: always`, every
  acknowledged message survives.

system:
  compose: docker-compose.yml
  use: {tests: installed, nats: installed}
  environment: {CONFIG: always.conf}

workload: {service: tests, command: python3 /workload.py}

phases:
  - phase: power loss
    for: 10s
    steps: [{at: 6s, power_off: nats, for: 1s}]

invariants:
  - set: {lag: 0s}

variants:
  default:
    description: By default, NATS acknowledges a message at once and syncs every two minutes.
    system: {environment: {CONFIG: default.conf}}
    expected: {failures: [set]}
