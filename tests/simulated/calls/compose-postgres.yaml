services:
  shop:
    image: example/shop
    depends_on:
      db: {condition: service_healthy}
  db:
    image: postgres:15
    environment: {POSTGRES_HOST_AUTH_METHOD: trust}
    healthcheck: {test: pg_isready -h localhost -U postgres, interval: 1s, retries: 30}
  tests: {image: example/tests, depends_on: [shop]}
