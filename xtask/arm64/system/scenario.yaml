scenario: kill-and-partition
description: Redis is killed and later partitioned from the API. Requests fail during both faults, and no acknowledged write is lost.

system:
  compose: docker-compose.yml
  use: {proxy: installed, api: installed, store: installed}

clients:
  - {name: writer, post: 'http://localhost:8080/${id}', rate: 3/s, operation: {f: add, value: '${id}'}}
  - {name: reader, get: 'http://localhost:8080/', rate: 2/s, operation: {f: read, value: $.values}}

phases:
  - {phase: baseline, for: 2s, expect: {success: 100%}}
  - {phase: killed, for: 2s, steps: [kill: store], expect: {success: < 50%}}
  - {phase: restarting, for: 2s, steps: [start: store]}
  - {phase: restarted, for: 2s, expect: {success: 100%}}
  - {phase: partitioned, for: 2s, steps: [partition: {between: api, and: store}], expect: {success: < 50%}}
  - {phase: healing, for: 1s, steps: [heal: all]}
  - {phase: healed, for: 2s, expect: {success: 100%}}

invariants:
  - set

variants:
  image:
    description: The programs come from the image that ../image.sh builds.
    system: {images: [../../../target/arm64/image.tar], use: {proxy: image, api: image, store: image}}
