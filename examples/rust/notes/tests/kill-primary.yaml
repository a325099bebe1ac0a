scenario: kill-primary
description: The primary is killed under load and restarted. Later it is partitioned from its backup.
system: {compose: ../docker-compose.yml}

clients:
  - name: writer
    put: http://localhost:8080/notes/1
    body: text
    rate: 20/s
    timeout: 2s
  - name: reader
    get: http://localhost:8081/notes
    rate: 5/s

phases:
  - phase: baseline
    for: 5s
    expect: {success: 100%}
  - phase: the primary restarts
    for: 5s
    steps: [{at: 1s, kill: primary, for: 1s}]
    expect: {success: 65%..80%}
  - phase: the backup cannot be reached
    for: 5s
    steps: [{partition: {between: primary, and: backup}, for: 4s}]
    expect: {status: {503: "> 0%"}}
  - phase: recovered
    for: 15s

invariants:
  - recovers: {within: 5s}
