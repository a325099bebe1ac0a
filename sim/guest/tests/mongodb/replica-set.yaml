scenario: mongodb-replica-set
description: Three MongoDB servers form a replica set and replicate a write. Needs `mongod` 7 or 8 in `PATH`.

system:
  compose: docker-compose.yml
  use:
    a: installed
    b: installed
    c: installed
    client: {run: [sleep, infinity]}

workload: {service: client, command: [python3, -u, client.py], within: 30s}
