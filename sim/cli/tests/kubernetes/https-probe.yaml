scenario: https-probe
system: {kubernetes: [https-probe.k8s.yaml], use: {secure: installed}, startup_timeout: 10s}
phases: [{phase: run, for: 1s, steps: [exec: {target: secure, command: 'true'}]}]
