services:
  store:
    image: squall-hunt-numstore
    build: {context: .., args: {NAME: numstore}}
    volumes: [./client.py:/client.py:ro, ../protocol.py:/protocol.py:ro, data:/data]
volumes: {data: {}}
