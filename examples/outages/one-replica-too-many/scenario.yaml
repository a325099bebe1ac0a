scenario: one-replica-too-many
description: >
  A service scales to four replicas under load. The first three hold all connections that the database allows, so
  requests to the fourth fail.

system: {kubernetes: [db.yaml, observatory.yaml], use: {example.com/observatory: stub, "*": emulator}}

# With this database latency, each replica uses its whole connection pool.
links:
  - {to: db, latency: 200ms}

clients:
  - {name: users, get: 'http://localhost:30080/', think_time: 100ms, users: 40, timeout: 30s}

phases:
  - phase: settle
    for: 10s
    load: off
  - phase: three replicas
    for: 15s
    load: on
    expect: {success: 100%}
  - phase: four replicas
    for: 15s
    steps: [scale: {observatory: 4}]
    expect: {success: 100%}

expected: {failures: [success in "four replicas"]}

variants:
  fixed:
    description: Each pool has at most 7 connections, so four pools fit within the limit of 30.
    system: {use: {observatory: {stub: {pool: {size: 7}}}}}
    expected: {verdict: passed, failures: []}
