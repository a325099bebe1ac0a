# The production deployment. tests/it/faults.rs runs the same binary in the simulation.
services:
  parcels:
    image: example/plain
    command: [plain, parcels]
    environment: {DATABASE_URL: "postgres://postgres:secret@db/postgres"}
    ports: ["8080:8080"]
    depends_on:
      db: {condition: service_healthy}
      rates: {condition: service_started}
    healthcheck: {test: ["CMD", "curl", "-f", "http://localhost:8080/parcels"], interval: 1s}
  rates:
    image: example/plain
    command: [plain, rates]
  db:
    image: postgres:15
    x-squall: {use: emulator}
    environment: {POSTGRES_PASSWORD: secret}
    healthcheck: {test: ["CMD", "pg_isready", "-h", "localhost"], interval: 1s, retries: 30}
