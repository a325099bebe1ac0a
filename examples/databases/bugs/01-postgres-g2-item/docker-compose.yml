services:
  postgres:
    image: postgres:${VERSION:-12.3}
    environment: {POSTGRES_HOST_AUTH_METHOD: trust}
    healthcheck: {test: [CMD, pg_isready, -h, localhost, -U, postgres], interval: 2s, retries: 30}
    restart: always
  client:
    image: squall-bugs-client
    build: ../client-image
    volumes: ["../../clients:/clients:ro"]
