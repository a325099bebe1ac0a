x-server: &server
  image: nats:${VERSION:-2.12.1}
  command: [--config, /etc/nats.conf]
  restart: always

x-environment: &environment
  ROUTES: '["nats://nats1:6222", "nats://nats2:6222", "nats://nats3:6222"]'
  SYNC_INTERVAL: '"always"' # NATS parses a variable as a configuration value

services:
  nats1:
    <<: *server
    environment: {<<: *environment, NAME: nats1}
    volumes: ["../nats.conf:/etc/nats.conf:ro", "nats1:/data"]
  nats2:
    <<: *server
    environment: {<<: *environment, NAME: nats2}
    volumes: ["../nats.conf:/etc/nats.conf:ro", "nats2:/data"]
  nats3:
    <<: *server
    environment: {<<: *environment, NAME: nats3}
    volumes: ["../nats.conf:/etc/nats.conf:ro", "nats3:/data"]
  client:
    image: squall-bugs-client
    build: ../client-image
    volumes: ["../../clients:/clients:ro"]

volumes: {nats1: {}, nats2: {}, nats3: {}}
