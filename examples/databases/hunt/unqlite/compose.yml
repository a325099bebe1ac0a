services:
  store:
    image: squall-hunt-unqlite
    build: {context: .., args: {NAME: unqlite}}
    volumes: [./client.py:/client.py:ro, ../protocol.py:/protocol.py:ro, data:/data]
volumes: {data: {}}
