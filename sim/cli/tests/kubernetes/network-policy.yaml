scenario: network-policy
system: {kubernetes: [network-policy.k8s.yaml], forward: {8081: svc/web:81}, use: {"*": emulator}}
clients:
  - {name: node-port, get: 'http://localhost:30080/', rate: 1/s, timeout: 1s}
  - {name: forwarded, get: 'http://localhost:8081/', rate: 1/s, timeout: 1s}
phases:
  - {phase: allowed, for: 2s, expect: {success: 100%}}
  - {phase: replace, for: 8s, load: off, steps: [rollout_restart: web]}
  - phase: connect
    for: 3s
    load: off
    # curl exits with 28 after a timeout, and with 7 if the connection is refused.
    steps:
      - exec: {name: pod selector and named port, target: front, command: 'curl -m 1 http://web:8080/'}
      - exec: {name: other labels, target: other, command: 'curl -m 1 http://web:8080/', status: 28}
      - exec: {name: no egress rule, target: front, command: 'curl -m 1 http://web:81/', status: 28}
      - exec: {name: no ingress rule, target: front, command: 'curl -m 1 http://web:82/', status: 28}
      - exec: {name: without DNS, target: no-dns, command: 'curl -m 1 http://web:8080/', status: 28}
      - exec: {name: by address, target: no-dns, command: 'curl -m 1 http://10.43.0.50:8080/'}
      - exec: {name: namespace selector and range, target: monitor, command: 'curl -m 1 http://web.default:82/'}
      - exec: {name: outside the range, target: monitor, command: 'curl -m 1 http://web.default:83/', status: 28}
      - exec: {name: other namespace, target: monitor, command: 'curl -m 1 http://web.default:8080/', status: 28}
variants:
  closed-node-port:
    clients: [{name: node-port, get: 'http://localhost:30081/', rate: 1/s, timeout: 1s}]
    phases: {allowed: {expect: {success: 0%, status: {timeout: 100%}}}, replace: {steps: []}}
  ingress:
    system: {kubernetes: [network-policy.k8s.yaml, network-policy-route.k8s.yaml], forward: {8081: svc/ingress-nginx-controller:80}}
