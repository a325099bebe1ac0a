x-server: &server {image: "nats:2.15.1", command: --config /etc/nats.conf, restart: always}

services:
  nats1: {<<: *server, environment: {NAME: nats1}, volumes: [./nats.conf:/etc/nats.conf:ro, nats1:/data]}
  nats2: {<<: *server, environment: {NAME: nats2}, volumes: [./nats.conf:/etc/nats.conf:ro, nats2:/data]}
  nats3: {<<: *server, environment: {NAME: nats3}, volumes: [./nats.conf:/etc/nats.conf:ro, nats3:/data]}
  client:
    image: squall-hunt-nats
    build: {context: .., args: {NAME: nats}}
    volumes: [./client.py:/client.py:ro, ../protocol.py:/protocol.py:ro]
volumes: {nats1: {}, nats2: {}, nats3: {}}
