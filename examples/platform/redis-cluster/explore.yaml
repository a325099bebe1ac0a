scenario: anything may break
description: Random faults are generated from the seed. No acknowledged visit may be lost.

system:
  compose: docker-compose.yml
  use: {redis: installed, visits: installed}

clients:
  - {name: visitors, post: http://localhost:8080/, rate: 20/s, timeout: 3s, operation: {f: add, value: 1}}
  - {name: owner, get: http://localhost:8080/, rate: 2/s, timeout: 3s, operation: {f: read, value: $.visits}}

invariants:
  - counter: {max_lag: 0s, allow_duplicates: true}

variants:
  certain:
    description: A visit is acknowledged only after it is replicated, and each server syncs every write.
    system: {environment: {COPIES: 1, FSYNC: always}}
