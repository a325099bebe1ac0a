scenario: redlock-pause
description: >
  A lock holder is paused for longer than the lock's TTL, as in a long GC pause. Another process acquires the lock, and
  then the first one resumes and writes.

system:
  compose: docker-compose.yml
  use: {redis: installed, editor1: installed, editor2: installed, storage: installed, "*": emulator}

clients:
  - {name: writers, post: http://localhost:8080/lines, rate: 1/s, operation: {f: add, value: 1}}
  - {name: readers, get: http://localhost:8000/, rate: 1/s, operation: {f: read, value: {matches: '([0-9]+)'}}}

phases:
  - phase: writing
    for: 20s
    steps:
      # editor1 holds the lock when it requests the file.
      - {when: {after: send, peer: storage, in: editor1}, pause: editor1, for: 5s}

invariants:
  - counter: {max_lag: 0s}
expected: {failures: [counter]}

variants:
  fixed:
    description: Each lock has a fencing token, and the storage rejects writes with an outdated token.
    system: {environment: {TOKENS: "yes"}}
    expected: {verdict: passed, failures: []}
