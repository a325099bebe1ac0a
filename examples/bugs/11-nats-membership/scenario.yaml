scenario: nats-membership
description: A stream retains every acknowledged message when servers are removed from the cluster.

system:
  compose: docker-compose.yml
  use: {nats1: real, nats2: real, nats3: real, nats4: real, nats5: real}

workload: {service: client, command: python3 /workloads/nats.py set 27}

phases:
  - {phase: setup, for: 7s}
  - phase: faults
    for: 20s
    explore:
      faults:
        - kill
        - partition
        - command: {name: remove-server, run: python3 /workloads/nats.py remove-server, in: client}
      services: ['nats*']
      max_concurrent: 3
      duration: 1s..10s

invariants:
  - set: {lag: 0s}
