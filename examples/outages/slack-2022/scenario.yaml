scenario: slack-2022
description: >
  A cache restarts empty, so every request goes to the database and overloads it. Queries time out before their results
  can be cached, so the service never recovers.

system:
  compose: docker-compose.yml
  use: {web: installed, database: installed, memcached: installed}

clients:
  - name: users
    get: http://localhost:8080/channel/${channel}
    generate: {channel: 1..100}
    rate: 8/s
    timeout: 5s

phases:
  - phase: settle
    for: 5s
    load: off
  - phase: before
    for: 5s
    load: on
    expect: {success: 100%}
  - phase: the cache is restarted
    for: 25s
    steps: [restart: memcached]
  - phase: afterwards
    for: 10s
    expect: {success: '>= 90%'}

expected: {failures: [success in "afterwards"]}

variants:
  fixed:
    description: At most two queries run concurrently. Further requests are rejected immediately.
    system: {environment: {QUERIES: 2}}
    expected: {verdict: passed, failures: []}
