scenario: cron-job-exits
description: No targeted CronJob has an active pod when the faults begin.
system: {kubernetes: cron-job-exits.k8s.yaml, use: {"*": emulator}}
clients: [{name: load, get: 'http://localhost:30080/', think_time: 4s}]
allow_ineffective_faults: true
phases: [{phase: all, for: 100s, expect: {success: 100%}}]
variants:
  dns:
    phases: {all: {steps: [{dns: {respond: error, names: ['front*'], target: poll}, for: 65s}]}}
  between-jobs:
    phases:
      all:
        steps:
          - {at: 70s, latency: {delay: 1ms, target: [web, poll]}, for: 5s}
          - {at: 80s, latency: {delay: 1ms, target: poll}, for: 5s}
  partition-in-namespace:
    system: {kubernetes: [cron-job-exits.k8s.yaml, second-namespace.k8s.yaml], namespace: default}
    phases: {all: {steps: [{partition: {between: poll, and: web}, for: 65s}]}}
  never-succeeds:
    system: {kubernetes: [cron-job-exits.k8s.yaml, failing-job.k8s.yaml]}
    phases: {all: {steps: [{clock: {offset: 1s, target: [web, failing]}, for: 99s}]}}
  killed-server:
    clients: [{name: load, get: 'http://localhost:30081/', think_time: 4s}]
    phases: {all: {steps: [{at: 40s, kill: web}, {at: 45s, kill: web}, {at: 58s, kill: web}]}}
  init-container:
    system: {kubernetes: [cron-job-exits.k8s.yaml, init-job.k8s.yaml]}
    phases: {all: {steps: [{dns: {respond: error, names: ['front*'], target: prepare}, for: 65s}]}}
