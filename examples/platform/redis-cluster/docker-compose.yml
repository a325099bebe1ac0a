# Three masters, each with a third of the keys and one replica.

x-redis: &redis
  image: redis:7
  command: >
    redis-server --cluster-enabled yes --cluster-node-timeout 5000 --appendonly yes --appendfsync ${FSYNC:-everysec}
    --protected-mode no
  healthcheck: {test: redis-cli ping, interval: 1s, retries: 30}

services:
  redis1: *redis
  redis2: *redis
  redis3: *redis
  redis4: *redis
  redis5: *redis
  redis6: *redis
  create:
    image: redis:7
    command: sh /create.sh
    volumes: ["./create.sh:/create.sh:ro"]
    depends_on:
      redis1: {condition: service_healthy}
      redis2: {condition: service_healthy}
      redis3: {condition: service_healthy}
      redis4: {condition: service_healthy}
      redis5: {condition: service_healthy}
      redis6: {condition: service_healthy}
  visits:
    build: ./visits
    environment: {COPIES: "${COPIES:-0}"}
    ports: ["8080:8080"]
    depends_on:
      create: {condition: service_completed_successfully}
      redis1: {condition: service_started}
      redis2: {condition: service_started}
      redis3: {condition: service_started}
      redis4: {condition: service_started}
      redis5: {condition: service_started}
      redis6: {condition: service_started}
