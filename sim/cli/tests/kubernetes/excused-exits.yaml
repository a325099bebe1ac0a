scenario: excused-exits
description: No CronJob has a pod when the faults begin.
system: {kubernetes: [unobserved-faults.k8s.yaml, excused-exits.k8s.yaml], use: {"*": emulator}}
clients: [{name: load, get: 'http://localhost:30080/', rate: 1/s}]
allow_ineffective_faults: true
phases: [{phase: all, for: 100s, expect: {success: 100%}}]
variants:
  dns:
    system: {kubernetes: [unobserved-faults.k8s.yaml]}
    phases: {all: {steps: [{dns: {respond: error, names: ['front*'], target: poll}, for: 65s}]}}
  latency:
    phases: {all: {steps: [{latency: {delay: 1ms, target: poll}, for: 99s}]}}
  reset-without-connection:
    phases: {all: {steps: [{at: 5s, reset: other}]}}
  partition-in-namespace:
    system: {kubernetes: [unobserved-faults.k8s.yaml, second-namespace.k8s.yaml], namespace: default}
    phases: {all: {steps: [{partition: {between: poll, and: web}, for: 65s}]}}
