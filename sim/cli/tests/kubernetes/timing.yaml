scenario: timing
system:
  kubernetes: [timing.k8s.yaml]
  use: {"*": installed}
  startup: {deployment: 1s, set: 2s, job: 3s}
  computation:
    deployment: [{after: begins, takes: 1s}]
    set: [{after: begins, takes: 2s}]
    job: [{after: begins, takes: 3s}]
phases: [{phase: run, for: 10s}]
