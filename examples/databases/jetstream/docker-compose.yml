services:
  nats:
    image: nats:2-alpine
    command: [nats-server, -c, /etc/nats/nats.conf]
    volumes: ["./${CONFIG:-default.conf}:/etc/nats/nats.conf", data:/data]
    restart: always
  tests:
    image: python:3.11
    command: [sleep, infinity]
    volumes: [./workload.py:/workload.py]
    depends_on: [nats]

volumes:
  data:
