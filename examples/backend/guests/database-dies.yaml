scenario: database-dies
description: >
  A shop made of unmodified programs: nginx, a Python service, a Node.js service, Redis and PostgreSQL. The database is
  killed under load and restarted. Requests fail during the outage, but no acknowledged order is lost.

system:
  compose: docker-compose.yml
  start: warm # start with an already initialized database
  use: {orders: installed, prices: installed, nginx: installed, redis: installed, postgres: installed}

clients:
  - name: buyers
    post: http://localhost:8080/orders
    json: {reference: '${id}'}
    rate: 5/s
    timeout: 5s
    operation: {f: add, value: '${id}'}
  - name: office
    get: http://localhost:8080/orders
    rate: 2/s
    timeout: 5s
    operation: {f: read, value: $.references}

phases:
  - phase: baseline
    for: 5s
    expect: {success: 100%}
  - phase: without the database
    for: 5s
    steps: [kill: db]
  - phase: recovered
    for: 10s
    steps: [start: db]

invariants:
  - set
  - recovers: {within: 5s}

variants:
  answers-early:
    description: The service responds before it commits. This loses orders only when the database fails.
    system: {environment: {ANSWER: early}}
    expected: {failures: [set]}
