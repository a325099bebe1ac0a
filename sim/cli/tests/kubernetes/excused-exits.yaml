scenario: excused-exits
description: No targeted CronJob has an active pod when the faults begin.
system: {kubernetes: [unobserved-faults.k8s.yaml, excused-exits.k8s.yaml], use: {"*": emulator}}
clients: [{name: load, get: 'http://localhost:30080/', think_time: 4s}]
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
  short-latency:
    phases: {all: {steps: [{latency: {delay: 1ms, target: [web, broken]}, for: 5s}]}}
  short-clock:
    phases: {all: {steps: [{clock: {offset: 1s, target: [web, broken]}, for: 5s}]}}
  early-reset:
    clients: [{name: load, get: 'http://localhost:30080/', think_time: 1700ms, keep_alive: true}]
    phases: {all: {steps: [{at: 2s, reset: {target: [web, broken]}}]}}
  between-jobs:
    phases:
      all:
        steps:
          - {at: 70s, latency: {delay: 1ms, target: [web, poll]}, for: 5s}
          - {at: 80s, latency: {delay: 1ms, target: poll}, for: 5s}
  partition-in-namespace:
    system: {kubernetes: [unobserved-faults.k8s.yaml, second-namespace.k8s.yaml], namespace: default}
    phases: {all: {steps: [{partition: {between: poll, and: web}, for: 65s}]}}
  long-latency:
    phases: {all: {steps: [{latency: {delay: 1ms, target: other}, for: 99s}]}}
  never-succeeds:
    system: {kubernetes: [unobserved-faults.k8s.yaml, failing-job.k8s.yaml]}
    phases: {all: {steps: [{clock: {offset: 1s, target: [web, failing]}, for: 99s}]}}
  wrong-port-and-kill:
    phases: {all: {steps: [{at: 5s, kill: other}, {at: 30s, clock: {offset: 1s, target: broken}, for: 69s}]}}
  killed-server:
    system: {kubernetes: [unobserved-faults.k8s.yaml]}
    clients: [{name: load, get: 'http://localhost:30081/', think_time: 4s}]
    phases: {all: {steps: [{at: 40s, kill: web}, {at: 45s, kill: web}, {at: 58s, kill: web}]}}
  delayed-arp:
    system: {kubernetes: [unobserved-faults.k8s.yaml]}
    phases: {all: {steps: [{latency: {delay: 3s, target: poll}, for: 65s}]}}
  wrong-port-after-partition:
    system: {kubernetes: [unobserved-faults.k8s.yaml, notifying-job.k8s.yaml]}
    phases: {all: {steps: [{partition: {between: notify, and: web}, for: 65s}]}}
  init-container:
    system: {kubernetes: [unobserved-faults.k8s.yaml, init-job.k8s.yaml]}
    phases: {all: {steps: [{dns: {respond: error, names: ['front*'], target: prepare}, for: 65s}]}}
  no-listener:
    system: {kubernetes: [unobserved-faults.k8s.yaml, no-listener.k8s.yaml]}
    phases: {all: {steps: [{latency: {delay: 1ms, target: idle}, for: 99s}]}}
