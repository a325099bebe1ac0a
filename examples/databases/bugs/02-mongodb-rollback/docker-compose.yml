x-member: &member
  image: mongo:4.2.6
  command: [mongod, --replSet, rs, --bind_ip_all, --wiredTigerCacheSizeGB, "0.25", --oplogSize, "16"]
  restart: always

services:
  mongo1: *member
  mongo2: *member
  mongo3: *member
  client:
    image: squall-bugs-client
    build: ../client-image
    environment: {WRITE_CONCERN: "${WRITE_CONCERN:-1}"}
    volumes: ["./client.py:/client.py:ro"]
