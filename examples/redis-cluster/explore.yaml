scenario: anything may break
description: Random faults are generated from the seed. No acknowledged visit may be lost.

system:
  compose: docker-compose.yml
  real: [redis, visits]

clients:
  - {name: visitors, post: http://localhost:8080/, rate: 20/s, timeout: 3s}
  - {name: owner, get: http://localhost:8080/, rate: 2/s, timeout: 3s, value: $.visits}

invariants:
  - no-lost-write: {writes: visitors, reads: owner}

variants:
  certain:
    description: A visit is acknowledged only after it is replicated, and each server syncs every write.
    system: {environment: {COPIES: 1, FSYNC: always}}
