# Failed check: no-unexpected-exit
# Replay: squall run scenarios/weather-patroni/shrunk-crash.yaml

scenario: shrunk-crash
description: "Shrunk from both-down (crash): no-unexpected-exit fails."
seed: 1
expected: {failures: [no-unexpected-exit]}

system:
  compose: docker-compose.yml
  environment: {ON_DATABASE_LOSS: crash}
  exclude: [exporter0, exporter1, prometheus, alertmanager, telegram]
  profiles: witness
  use: {"*": emulator}

network: {jitter: 50us}

clients:
  - name: reads
    get: http://localhost:8080/WeatherForecast?limit=20
    rate: 90/s
    timeout: 20s
    keep_alive: true
    backend: {header: x-upstream-addr}

roles: {leader: {among: pg*, last_logged: the leader with the lock}, replica: {among: pg*, not: leader}}

phases:
  - phase: fault
    for: 90s
    steps:
      - {at: 5s, kill: [pg0, pg1], for: 40s}

exits: {'weather*': never}
