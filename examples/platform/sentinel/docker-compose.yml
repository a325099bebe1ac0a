# Three hosts, each with Redis and Sentinel. The application is located with the first.

x-redis: &redis
  image: redis:7
  command: redis-server --protected-mode no --save "" --replicaof redis1 6379
  depends_on: [redis1]

x-sentinel: &sentinel
  image: redis:7
  # Sentinel rewrites its configuration file, so it needs a writable copy.
  command: sh -c "cp /sentinel.conf /tmp && exec redis-sentinel /tmp/sentinel.conf"
  volumes: ["./sentinel.conf:/sentinel.conf:ro"]
  depends_on: [redis1, redis2, redis3]

services:
  redis1:
    image: redis:7
    command: redis-server --protected-mode no --save ""
  redis2: *redis
  redis3: *redis
  sentinel1: *sentinel
  sentinel2: *sentinel
  sentinel3: *sentinel
  visits:
    build: ./visits
    environment: {COPIES: "${COPIES:-0}"}
    ports: ["8080:8080"]
    depends_on: [sentinel1, sentinel2, sentinel3]
