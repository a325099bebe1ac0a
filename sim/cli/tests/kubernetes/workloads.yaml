scenario: workloads
system: {kubernetes: [workloads.k8s.yaml], cluster: {nodes: 4}, use: {"*": emulator}}
phases:
  - {phase: start, for: 1s}
  - {phase: drain, for: 10s, steps: [drain: agent-0]}
  - {phase: rollout, wait: {rollout: agent, within: 60s}, steps: [rollout_restart: agent, rollout_restart: surge]}
  - {phase: faults, for: 8s, steps: [kill: agent-4, delete_pod: surge]}
  - {phase: scale, for: 25s, steps: [scale: {web: 1}]}
