services:
  db:
    image: postgres:16
    x-squall: {use: emulator}
    environment: {POSTGRES_PASSWORD: secret}
    volumes: ["./init.sql:/docker-entrypoint-initdb.d/init.sql:ro"]
    healthcheck: {test: [CMD, pg_isready], interval: 1s}
