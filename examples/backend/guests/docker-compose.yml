services:
  proxy:
    image: nginx:1.22
    volumes: ["./nginx.conf:/etc/nginx/nginx.conf:ro"]
    ports: ["8080:80"]
    depends_on: [orders, prices]
  orders:
    build: ./orders
    environment:
      DATABASE: postgres://shop:secret@db/shop
      PRICES: http://prices:3000
      CACHE: cache:6379
      ANSWER: ${ANSWER:-late}
    depends_on:
      db: {condition: service_healthy}
      cache: {condition: service_started}
  prices:
    build: ./prices
  cache:
    image: redis:7
  db:
    image: postgres:15
    environment: {POSTGRES_USER: shop, POSTGRES_PASSWORD: secret, POSTGRES_DB: shop}
    volumes: ["./schema.sql:/docker-entrypoint-initdb.d/schema.sql:ro"]
    healthcheck: {test: ["CMD", "pg_isready", "-h", "localhost", "-U", "shop"], interval: 1s, retries: 30}
