scenario: node-postgres-crash
about: >
  The database is restarted. The pool of a service in Node.js loses a connection that nobody uses at that moment,
  nobody handles that error, and the service ends.

system: {compose: docker-compose.yml, programs: {api: app}}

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

invariants:
  - never-restarts: {of: api}

fails: [success in "the database is back", never-restarts]

variants:
  cured:
    about: "The service listens to the pool's errors: `pool.on('error', …)`."
    system: {programs: {api: {app: {pool: {crashes: false}}}}}
    verdict: passed
    fails: []
