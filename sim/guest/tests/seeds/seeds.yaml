scenario: seeds
description: >
  A threaded Python program behind the nginx emulator, on a lossy network. It is killed and restarted.
  `twice.sh` runs it with many seeds.

system:
  compose: docker-compose.yml
  use:
    counter: {run: [python3, -u, counter.py]}
    "*": emulator

network: {latency: 200us, loss: 1%}
clients:
  - {name: load, get: http://localhost:8080/, rate: 40/s, timeout: 2s}
phases:
  - phase: counting
    for: 4s
    steps:
      - {at: 2s, kill: counter, for: 500ms}
