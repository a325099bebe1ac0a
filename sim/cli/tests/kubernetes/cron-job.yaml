scenario: cron-job
system: {kubernetes: [cron-job.k8s.yaml], use: {"*": emulator}}
phases:
  - {phase: run, for: 190s, steps: [{at: 70s, kill: killed}]}
