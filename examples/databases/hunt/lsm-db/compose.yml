services:
  store:
    image: squall-hunt-lsm-db
    build: {context: .., args: {NAME: lsm-db}}
    volumes: [./client.py:/client.py:ro, ../protocol.py:/protocol.py:ro, data:/data]
volumes: {data: {}}
