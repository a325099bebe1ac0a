scenario: faults
description: Many kinds of steps in one run.
system: {compose: compose.yaml}
network: {latency: 1ms, jitter: 200us}
allow_ineffective_faults: true
clients: [{name: browser, get: 'http://localhost:8000/', rate: 1/s}]
recovery: {quiet: 3s}
phases:
  - phase: links
    for: 4s
    steps:
      - {for: 1s, loss: {percent: 20%, between: gateway, and: primary}}
      - {for: 1s, loss: {percent: 10%, correlation: 50%, target: backup}}
      - {at: 1s, for: 1s, loss: {bursts: {to_bad: 10%, to_good: 40%, loss_when_bad: 90%, loss_when_good: 1%}, target: primary}}
      - {at: 1s, for: 2s, latency: {delay: 20ms, jitter: 5ms, from: gateway, to: primary}}
      - {at: 2s, for: 1s, reorder: {percent: 20%, target: primary}}
      - {at: 2s, for: 1s, duplicate: {percent: 20%, target: primary}}
      - {at: 2s, for: 1s, corrupt: {percent: 5%, target: primary}}
      - {at: 2s, for: 1s, rate: {rate: 2mbit, target: primary}}
      - {at: 3s, for: 500ms, partition: {between: gateway, and: primary}}
      - {at: 3500ms, reset: {between: gateway, and: primary}}
  - phase: hosts
    for: 5s
    steps:
      - {for: 1s, stress: {cpu: 1, target: primary}}
      - {for: 1s, disk: {slow: 10ms, target: primary}}
      - {for: 1s, clock: {offset: 1h, target: primary}}
      - {for: 1s, dns: {respond: error, target: gateway}}
      - {for: 1s, isolate: backup}
      - {at: 1s, for: 1s, http: {port: 5000, delay: 50ms, target: primary}}
      - {at: 1s, for: 500ms, pause: backup}
      - {at: 2s, when: {before: response, call: GET /, in: gateway}, reset: call}
      - {at: 2s, for: 500ms, stop: backup}
      - {at: 3s, for: 500ms, power_off: backup}
      - {at: 4s, for: 500ms, kill: primary}
      - {at: 4s, restart: backup}
