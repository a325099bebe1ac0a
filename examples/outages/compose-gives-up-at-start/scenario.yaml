scenario: compose-gives-up-at-start
description: >
  `docker compose up` starts a service and its database. The service connects before the database is ready, and exits.

system:
  compose: docker-compose.yml
  use: {web: {stub: {start: {without_database: exit}}}, "*": emulator}

clients:
  - {name: users, get: 'http://localhost:8000/', rate: 10/s, timeout: 5s}

phases:
  - phase: after the start
    for: 20s
    expect: {success: 100%}

expected: {failures: [the-system-starts]}

variants:
  fixed:
    description: The service starts after the database is healthy.
    system: {environment: {WAIT: service_healthy}}
    expected: {verdict: passed, failures: []}
