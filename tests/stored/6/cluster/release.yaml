scenario: release
description: A Deployment rolls out a new image.
system: {kubernetes: manifests.yaml, use: {site: stub}}
clients: [{name: browser, get: 'http://localhost:30500/', rate: 1/s}]
recovery: {quiet: 3s}
phases:
  - {phase: old, for: 1s, expect: {success: 100%}}
  - {phase: release, wait: {rollout: site, within: 30s}, steps: [set_image: {site: 'example/site:2'}]}
  - {phase: new, for: 3s}
invariants: [recovers: {within: 1s}]
