services:
  store:
    image: squall-hunt-turso
    build: {context: .., args: {NAME: turso}}
    volumes: [./client.py:/client.py:ro, ../protocol.py:/protocol.py:ro, data:/data]
volumes: {data: {}}
