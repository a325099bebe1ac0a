scenario: random faults on the shop
system: {compose: docker-compose.yml}
clients:
  - {name: load, get: "http://localhost:8080/", rate: 20/s, timeout: 1s}
phases:
  - phase: faults
    for: 20s
    explore: {faults: [kill, pause], services: [shop], duration: 2s..5s}
    expect: {success: 100%}
