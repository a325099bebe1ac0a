services:
  api:
    image: example/orders
    environment: {DATABASE_URL: "postgres://postgres:secret@db/postgres"}
    ports: ["8080:8080"]
    depends_on: {db: {condition: service_healthy}}
  db:
    image: postgres:15
    environment: {POSTGRES_PASSWORD: secret}
    volumes: ["./init.sql:/docker-entrypoint-initdb.d/init.sql:ro"]
    healthcheck: {test: [CMD, pg_isready, -h, 127.0.0.1, -U, postgres], interval: 5s}
