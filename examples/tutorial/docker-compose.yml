name: shop

services:
  web:
    image: nginx:1.27
    ports: ["8080:80"]
    volumes: ["./nginx.conf:/etc/nginx/nginx.conf:ro"]
    depends_on: [api-1, api-2]

  api-1: &api
    image: acme/shop-api:3
    pull_policy: never # this image does not exist
    environment:
      PORT: 3000
      DATABASE_URL: postgres://shop:secret@db/shop
    depends_on:
      db: {condition: service_healthy}

  api-2: *api

  db:
    image: postgres:16
    environment: {POSTGRES_USER: shop, POSTGRES_PASSWORD: secret}
    healthcheck: {test: pg_isready -U shop, interval: 2s}
    volumes: ["data:/var/lib/postgresql/data"]

volumes:
  data:
