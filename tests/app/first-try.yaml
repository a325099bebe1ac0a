scenario: first-try
description: An unmodified Compose project whose application images have no configured program, so stubs replace them.
system: {compose: docker-compose.yml, use: {"*": emulator}}
clients:
  - {name: reads, get: http://localhost:9999/orders, rate: 20/s, backend: $.backend_id, database: $.postgres_ip, operation: {f: read, value: $.users}}
  - {name: writes, post: http://localhost:9999/orders, rate: 5/s, operation: {f: add, value: 1}}
phases:
  - {phase: database startup, for: 2s}
  - {phase: steady state, for: 5s, expect: {success: 100%, only_databases: [db]}}
invariants: [counter: {max_lag: 0s}]
