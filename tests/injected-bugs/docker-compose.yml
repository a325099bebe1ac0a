# The system for the injected-bug tests: the postgres-compose reference system with a users table, upstream keep-alive
# in nginx, and low limits on every resource that can leak. INJECTED_BUG selects the bug. It is passed to every process
# and affects only the service that implements it. Bugs are compiled in only with debug assertions.

x-postgres: &postgres
  image: postgres:15
  command: ["postgres", "-c", "max_connections=24"]
  environment:
    POSTGRES_PASSWORD: postgres
    POSTGRES_HOST_AUTH_METHOD: trust
    SQUALL_INJECTED_BUGS: ${INJECTED_BUG:-}
  volumes:
    - ./${TABLE:-users.sql}:/docker-entrypoint-initdb.d/users.sql:ro
  healthcheck:
    test: ["CMD", "pg_isready", "-U", "postgres", "-h", "localhost"]
    interval: 1s
    timeout: 3s
    retries: 30

x-backend: &backend
  image: squall/users-api
  depends_on:
    - haproxy

x-settings: &settings
  DB_HOST: haproxy
  DB_CONNECT_TIMEOUT_MS: "400"
  DB_QUERY_TIMEOUT_MS: "600"
  SQUALL_INJECTED_BUGS: ${INJECTED_BUG:-}

services:
  database1:
    <<: *postgres
  database2:
    <<: *postgres

  haproxy:
    image: haproxy:2.6
    environment:
      SQUALL_INJECTED_BUGS: ${INJECTED_BUG:-}
    volumes:
      - ./haproxy.cfg:/usr/local/etc/haproxy/haproxy.cfg:ro
    depends_on:
      database1:
        condition: service_healthy
      database2:
        condition: service_healthy

  backend1:
    <<: *backend
    environment:
      <<: *settings
      BACKEND_ID: backend1
      DB_PORT: ${DB_PORT:-5432}
  backend2:
    <<: *backend
    environment:
      <<: *settings
      BACKEND_ID: backend2
      DB_PORT: ${DB_PORT:-5432}

  nginx:
    image: nginx:1.22
    environment:
      SQUALL_INJECTED_BUGS: ${INJECTED_BUG:-}
    volumes:
      - ./nginx.conf:/etc/nginx/nginx.conf:ro
    depends_on:
      - backend1
      - backend2
    ports:
      - "8080:80"
