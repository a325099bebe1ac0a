services:
  store:
    image: squall-hunt-darudb
    build: {context: .., args: {NAME: darudb}}
    volumes: [./client.py:/client.py:ro, ../protocol.py:/protocol.py:ro, data:/data]
volumes: {data: {}}
