services:
  orders:
    build: .
    command: /usr/bin/python3 server.py
    environment:
      BATCH_SIZE: ${BATCH_SIZE:-100}
    volumes: [orders:/data]
    restart: unless-stopped
  tests:
    build: .
    command: sleep infinity
    depends_on: [orders]
volumes:
  orders:
