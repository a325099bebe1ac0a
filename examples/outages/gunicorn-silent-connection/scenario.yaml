scenario: gunicorn-silent-connection
description: A browser opens a connection and sends nothing. Gunicorn's worker blocks on it and serves no other client.

system:
  compose: docker-compose.yml
  use: {web: installed, browser: installed}

clients:
  - {name: users, get: http://localhost:8000/, rate: 2/s, timeout: 5s}

phases:
  - phase: idle connection
    for: 20s

invariants:
  - no-failed-request
expected: {failures: [no-failed-request]}

variants:
  fixed:
    description: Each worker has four threads, so the idle connection blocks only one.
    system: {environment: {THREADS: 4}}
    expected: {verdict: passed, failures: []}
