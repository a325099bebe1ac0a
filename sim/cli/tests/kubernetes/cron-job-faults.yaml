scenario: cron-job-faults
system: {kubernetes: [cron-job-faults.k8s.yaml], use: {"*": emulator}}
phases:
  - {phase: partition, for: 70s, steps: [{partition: {between: poll, and: web}, for: 70s}]}
  - {phase: dns, for: 60s, steps: [{dns: {respond: error, names: ['web*'], target: poll}, for: 60s}]}
  - {phase: healed, for: 60s}
