scenario: Traefik follows Docker events
description: Traefik responds with 404 while it has no route, and with 502 or 504 if its route is stale.
system: {compose: compose.yaml, use: {proxy: installed, app: installed}}
clients:
  - {name: visitor, get: "http://localhost:18080/hostname", rate: 2/s}
phases:
  - {phase: discovery, for: 4s}
  - {phase: routed, for: 2s, expect: {success: 100%}}
  - {phase: kill, for: 4s, steps: [kill: app]}
  - phase: no route
    for: 1s
    steps: [exec: {target: proxy, command: &no-route "busybox wget -O- http://127.0.0.1/hostname 2>&1 | busybox grep 404"}]
  - {phase: start, for: 6s, steps: [start: app]}
  - {phase: routed after the start, for: 2s, expect: {success: 100%}}
  - {phase: failing check, for: 5s, steps: [exec: {target: app, command: touch /tmp/unhealthy}]}
  - {phase: unhealthy, for: 1s, steps: [exec: {target: proxy, command: *no-route}]}
  - {phase: recreate, for: 8s, steps: [recreate: app]}
  - {phase: routed after the recreation, for: 2s, expect: {success: 100%}}
  - {phase: proxy restart, for: 4s, steps: [kill: proxy, {at: 1s, start: proxy}]}
  - {phase: routed after the restart, for: 2s, expect: {success: 100%}}
