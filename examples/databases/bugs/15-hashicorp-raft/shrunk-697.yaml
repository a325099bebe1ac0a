scenario: hashicorp-raft-697
description: >-
  Written by hand. An isolated leader appends 30 barriers that are never committed. The new leader takes a snapshot at one of their
  indexes, and the old leader then rejects every entry after that snapshot.
seed: 1
expected: {failures: [set]}

system: {compose: docker-compose.yml}
network: {latency: 15ms} # reduces the rate of snapshot transfers, and so the CPU time

workload: {generate: set, client: list client, service: client, nodes: 'node*', concurrency: 1, rate: 4/s}

phases:
  - phase: workload
    for: 5s
    steps:
      - {at: 1s, for: 3.5s, partition: {between: node1, and: [node2, node3]}}
      - at: 1.01s
        exec:
          target: client
          command: for i in $(seq 30); do echo '{"f":"setup","node":"node1"}' | list client & done; wait
      - at: 4s
        exec:
          target: client
          command: printf '{"f":"%s","node":"%s"}\n' setup node2 setup node2 snapshot node2 snapshot node3 | list client

invariants: [set: {lag: 3s}]
