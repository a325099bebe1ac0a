scenario: step-fixtures
description: A test saves a note, kills Redis and reads the note again.
system:
  compose: docker-compose.yml
workload: {service: tests, command: python3 -m pytest -q --tb=line -p no:cacheprovider}

variants:
  snapshots:
    description: Redis only saves periodic snapshots, so it loses the note.
    system: {environment: {APPENDONLY: "no"}}
    expected: {verdict: failed}
