services:
  db:
    image: postgres:15
    environment: {POSTGRES_USER: lists, POSTGRES_PASSWORD: secret, POSTGRES_DB: lists}
    healthcheck: {test: ["CMD", "pg_isready", "-h", "localhost", "-U", "lists"], interval: 1s, retries: 30}
  tests:
    build: ./tests
    environment:
      DATABASE: postgres://lists:secret@db/lists
      ISOLATION: ${ISOLATION:-serializable}
    depends_on:
      db: {condition: service_healthy}
