scenario: celery-twice
description: >
  A worker holds a delayed task for longer than the broker's visibility timeout. The task is redelivered and runs twice.

system:
  compose: docker-compose.yml
  use: {redis: installed, web: installed, worker: installed}

clients:
  - {name: users, post: http://localhost:8080/reminders, think_time: 1s, operation: {f: add, value: 1}}
  - {name: readers, get: http://localhost:8080/reminders, think_time: 5m, operation: {f: read, value: $.sent}}

phases:
  - phase: schedule a reminder
    requests: 1
    load: {readers: off}
  - phase: 70 minutes
    for: 70m
    load: {users: off, readers: on}

invariants:
  - counter
expected: {failures: [counter]}

variants:
  fixed:
    description: The visibility timeout is one day.
    system: {environment: {VISIBILITY: 86400}}
    expected: {verdict: passed, failures: []}
