scenario: frameworks
description: >
  A service that uses a common web framework fails its requests while its database is down, and recovers without a restart.

system:
  compose: docker-compose.yml
  use: {guest: installed, db: installed}

clients:
  - {name: user, get: http://localhost:8080/, rate: 4/s, timeout: 3s}

phases:
  - phase: starting
    for: 5s
  - phase: baseline
    for: 3s
    expect: {success: 100%}
  - phase: down
    for: 6s
    steps: [kill: db]
    expect: {success: < 10%}
  - phase: recovering
    for: 10s
    steps: [start: db]
  - phase: recovered
    for: 5s
    expect: {success: 100%}

variants:
  aspnet: {system: {profiles: [aspnet]}}
  elixir: {system: {profiles: [elixir]}}
  jdbc: {system: {profiles: [jdbc]}}
  php: {system: {profiles: [php], use: {nginx: installed}}}
  rails: {system: {profiles: [rails]}}
