services:
  store:
    image: squall-hunt-slatedb
    build: {context: .., args: {NAME: slatedb}}
    volumes: [./client.py:/client.py:ro, ../protocol.py:/protocol.py:ro, data:/data]
volumes: {data: {}}
