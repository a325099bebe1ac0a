scenario: https-probe-stub
system: {kubernetes: [https-probe-stub.k8s.yaml], forward: {8080: stub:8443}, startup_timeout: 10s, use: {example/app: stub, "*": emulator}}
clients: [{name: load, get: 'http://localhost:8080/', rate: 2/s}]
phases: [{phase: run, for: 1s, expect: {success: 100%}}]
variants:
  plain: {system: {kubernetes: [https-probe-stub.k8s.yaml, https-probe-plain.k8s.yaml]}}
