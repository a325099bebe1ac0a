# A primary, a streaming replica, and a script that promotes the replica when the primary fails its health checks.

services:
  db1:
    image: postgres:15
    command: postgres -c synchronous_standby_names=${SYNCHRONOUS:-}
    environment: {POSTGRES_HOST_AUTH_METHOD: trust}
    volumes: ["./first.sh:/docker-entrypoint-initdb.d/first.sh:ro"]
    healthcheck: &healthcheck {test: pg_isready -h localhost -U postgres, interval: 1s, retries: 30}
  db2:
    image: postgres:15
    command: bash /replica.sh
    environment: {PGDATA: /var/lib/postgresql/data}
    volumes: ["./replica.sh:/replica.sh:ro"]
    depends_on:
      db1: {condition: service_healthy}
    healthcheck: *healthcheck
  failover:
    image: postgres:15
    command: sh /failover.sh
    volumes: ["./failover.sh:/failover.sh:ro"]
    depends_on: &both
      db1: {condition: service_healthy}
      db2: {condition: service_healthy}
  visits:
    build: ./visits
    ports: ["8080:8080"]
    depends_on: *both
