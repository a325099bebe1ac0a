scenario: readiness-asks-the-database
description: >
  The database is slow for 30 s, and requests take up to 3 s. The readiness probe also queries the database and times
  out after 1 s, so all pods become unready at once.

system: {kubernetes: [site.yaml, db.yaml], use: {example.com/site: stub, "*": emulator}}

clients:
  - {name: users, get: 'http://localhost:30080/', rate: 5/s, timeout: 10s}

phases:
  - phase: settle
    for: 10s
    load: off
  - phase: before
    for: 5s
    load: on
    expect: {success: 100%}
  - phase: the database is slow
    for: 30s
    steps: [{latency: {delay: 250ms, target: db}, for: 30s}]
    expect: {success: 100%}

expected: {failures: [success in "the database is slow"]}

variants:
  fixed:
    description: The readiness probe checks only the process itself.
    system: {kubernetes: [site-fixed.yaml, db.yaml]}
    expected: {verdict: passed, failures: []}
