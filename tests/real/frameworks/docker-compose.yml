# One service per profile. Each answers `GET /` by querying PostgreSQL.
x-service: &service
  image: guest
  working_dir: /app
  depends_on: {db: {condition: service_healthy}}

services:
  db:
    image: postgres:15
    environment: {POSTGRES_HOST_AUTH_METHOD: trust}
    volumes: ["./schema.sql:/docker-entrypoint-initdb.d/schema.sql:ro"]
    healthcheck: {test: [CMD, pg_isready, -h, db], interval: 2s}

  aspnet:
    <<: *service
    profiles: [aspnet]
    command: [dotnet, bin/Service.dll, --urls, "http://*:8080"]
    volumes: ["./aspnet:/app"]
    ports: ["8080:8080"]

  elixir:
    <<: *service
    profiles: [elixir]
    command: [elixir, service.exs]
    environment: {LANG: C.UTF-8}
    volumes: ["./elixir:/app"]
    ports: ["8080:8080"]

  jdbc:
    <<: *service
    profiles: [jdbc]
    command: [java, Service.java]
    environment:
      CLASSPATH: /usr/share/java/HikariCP.jar:/usr/share/java/postgresql.jar:/usr/share/java/slf4j-api.jar:/usr/share/java/slf4j-simple.jar
    volumes: ["./jdbc:/app"]
    ports: ["8080:8080"]

  php:
    <<: *service
    profiles: [php]
    command: [php-fpm8.2, --nodaemonize, --fpm-config, fpm.conf]
    volumes: ["./php:/app"]
  nginx:
    image: nginx:1.22
    profiles: [php]
    volumes: ["./php/nginx.conf:/etc/nginx/conf.d/default.conf:ro"]
    ports: ["8080:80"]
    depends_on: [php]

  rails:
    <<: *service
    profiles: [rails]
    command: [puma, --port, "8080", --threads, "5:5"]
    environment: {RAILS_ENV: production, SECRET_KEY_BASE: secret, DATABASE_URL: "postgresql://postgres@db/postgres?connect_timeout=2"}
    volumes: ["./rails:/app"]
    ports: ["8080:8080"]
