scenario: sockets
system: {compose: docker-compose.yml, use: {"*": emulator}}
clients:
  - {name: load, get: http://localhost:8080/, rate: 20/s, backend: $.backend_id}
phases:
  - phase: both backends respond
    for: 2s
    expect: {success: 100%, distinct_backends: 2}
