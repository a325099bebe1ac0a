services:
  store:
    image: squall-hunt-overgraph
    build: {context: .., args: {NAME: overgraph}}
    volumes: [./client.py:/client.py:ro, ../protocol.py:/protocol.py:ro, data:/data]
volumes: {data: {}}
