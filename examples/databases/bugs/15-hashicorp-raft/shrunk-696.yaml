scenario: hashicorp-raft-696
description: >-
  Written by hand. Leadership transfers time out because the followers have slow disks, and the leader then steps down.
  When it is elected again, it rejects all writes.
seed: 1
expected: {failures: [nodes-serve]}

system: {compose: docker-compose.yml, startup_timeout: 15s}

workload: {generate: set, client: list client, service: client, nodes: 'node*', concurrency: 1, rate: 4/s}

phases:
  - phase: workload
    for: 10s
    steps:
      - {at: 1s, for: 2.5s, disk: {operations: sync, target: [node2, node3], slow: 3s}}
      - at: 1.1s
        exec:
          target: client
          command: >-
            for i in 1 2 3 4; do echo '{"f":"setup","node":"node1"}' | list client & sleep 0.1; done;
            printf '{"f":"transfer_leadership","node":"%s"}\n' node1 node1 node1 | list client
      - {at: 3s, for: 1s, partition: {between: node1, and: [node2, node3]}}
      - at: 7s
        exec:
          target: client
          command: for i in 1 2 3 4 5 6; do echo '{"f":"transfer_leadership","node":"node1"}' | list client; sleep 0.3; done
