scenario: zvec-shrunk-3
description: A crash leaves an empty manifest, and recovery then deletes every segment. See BUG-3.md.
seed: 1
expected: {failures: [no-crash, nodes-serve]}
system: {compose: compose.yml, startup_timeout: 2s}
workload: {generate: set, client: python3 /client.py, service: store, maintenance: [flush]}
phases:
  - phase: workload
    for: 3s
    steps:
      - {at: 0s, when: {before: write, path: /data/db/manifest.*, in: store}, for: 200ms, kill: store}
