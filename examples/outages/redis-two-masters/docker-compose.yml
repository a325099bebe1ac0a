# Three hosts, each with Redis and Sentinel. The shop is located with the first.

x-replica: &replica
  image: redis:7
  command: redis-server --protected-mode no --replicaof redis1 6379
  depends_on: [redis1]

x-sentinel: &sentinel
  image: redis:7
  # Sentinel rewrites its configuration file, so it needs a writable copy.
  command: sh -ec "cp /sentinel.conf /tmp && exec redis-sentinel /tmp/sentinel.conf"
  volumes: ["./sentinel.conf:/sentinel.conf:ro"]
  depends_on: [redis1, redis2, redis3]

services:
  redis1:
    image: redis:7
    command: redis-server --protected-mode no
  redis2: *replica
  redis3: *replica
  sentinel1: *sentinel
  sentinel2: *sentinel
  sentinel3: *sentinel
  shop:
    build: .
    environment: {COPIES: "${COPIES:-0}"}
    ports: ["8080:8080"]
    depends_on: [sentinel1, sentinel2, sentinel3]
