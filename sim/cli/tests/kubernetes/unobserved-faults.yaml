scenario: unobserved-faults
description: The client depends on neither the CronJob nor the backend of `front`. The CronJob has no pod when its faults begin.
system: {kubernetes: [unobserved-faults.k8s.yaml], use: {"*": emulator}}
clients: [{name: load, get: 'http://localhost:30081/', think_time: 5s}]
phases:
  - {phase: clock, for: 70s, steps: [{clock: {offset: 1s, target: poll}, for: 69s}], expect: {success: 100%}}
  - {phase: latency, for: 60s, steps: [{latency: {delay: 10ms, target: poll}, for: 59s}], expect: {success: 100%}}
  - phase: route
    for: 60s
    steps:
      - for: 59s
        chaos:
          apiVersion: networking.istio.io/v1
          kind: VirtualService
          metadata: {name: front}
          spec:
            hosts: [front]
            http: [{fault: {delay: {percentage: {value: 100}, fixedDelay: 10ms}}, route: [{destination: {host: front}}]}]
    expect: {success: 100%}
variants:
  observed:
    clients: [{name: load, get: 'http://localhost:30080/', think_time: 5s}]
