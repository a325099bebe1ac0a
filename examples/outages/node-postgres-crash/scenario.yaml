scenario: node-postgres-crash
description: >
  The database restarts and closes an idle connection in a Node.js service's pool. The error event is unhandled, so the
  service exits.

system: {compose: docker-compose.yml, use: {"*": emulator, api: stub}}

clients:
  - {name: users, get: 'http://localhost:3000/', rate: 10/s, timeout: 5s}

phases:
  - phase: before
    for: 5s
    expect: {success: 100%}
  - phase: the database is restarted
    for: 5s
    steps: [restart: db]
  - phase: the database is back
    for: 20s
    expect: {success: 100%}

exits: {api: never}

expected: {failures: [success in "the database is back", no-unexpected-exit, services-recover]}

variants:
  fixed:
    description: The service handles pool errors with `pool.on('error', …)`.
    system: {use: {api: {stub: {pool: {crashes: false}}}}}
    expected: {verdict: passed, failures: []}
