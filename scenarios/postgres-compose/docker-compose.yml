# Two backends behind nginx, and two independent PostgreSQL servers behind HAProxy.
#
#   client -> nginx:80 -> backend{1,2}:5000 -> haproxy:5432 -> postgres-slave{1,2}:5432
#
# VARIANT selects nginx/VARIANT.conf and haproxy/VARIANT.cfg:
#   as-published   the configuration of the original exercise
#   fixed          short timeouts (default)
#   fixed-resolve  short timeouts and DNS re-resolution; requires nginx 1.27.3 (Debian has 1.22)
#
# HAProxy and nginx resolve server names only at startup, hence the depends_on entries.

x-postgres: &postgres
  image: postgres:15
  build: ./postgres
  environment:
    POSTGRES_PASSWORD: postgres
    # Each request opens a new connection. Without
    # `trust`, password hashing would dominate its cost.
    POSTGRES_HOST_AUTH_METHOD: trust
  healthcheck:
    test: ["CMD", "pg_isready", "-U", "postgres", "-h", "localhost"]
    interval: 1s
    timeout: 3s
    retries: 30

x-backend: &backend
  image: squall/users-api
  build:
    context: ../..
    dockerfile: scenarios/postgres-compose/backend/Dockerfile
  depends_on:
    - haproxy

x-database: &database
  DB_HOST: haproxy
  DB_PORT: "5432"
  DB_USER: postgres
  DB_PASS: postgres
  DB_NAME: postgres

services:
  postgres-slave1:
    <<: *postgres
    container_name: postgres-slave1
    ports:
      - "5433:5432"

  postgres-slave2:
    <<: *postgres
    container_name: postgres-slave2
    ports:
      - "5434:5432"

  haproxy:
    image: haproxy:2.6
    build: ./haproxy
    container_name: haproxy
    volumes:
      - ./haproxy/${VARIANT:-fixed}.cfg:/usr/local/etc/haproxy/haproxy.cfg:ro
    depends_on:
      postgres-slave1:
        condition: service_healthy
      postgres-slave2:
        condition: service_healthy
    ports:
      - "5432:5432"
      - "8404:8404"

  backend1:
    <<: *backend
    container_name: backend1
    environment:
      <<: *database
      BACKEND_ID: backend1

  backend2:
    <<: *backend
    container_name: backend2
    environment:
      <<: *database
      BACKEND_ID: backend2

  nginx:
    image: nginx:1.22
    build: ./nginx
    container_name: nginx
    volumes:
      - ./nginx/${VARIANT:-fixed}.conf:/etc/nginx/nginx.conf:ro
    depends_on:
      - backend1
      - backend2
    ports:
      - "8080:80"
