services:
  store:
    image: squall-hunt-sophia
    build: {context: .., args: {NAME: sophia}}
    volumes: [./client.py:/client.py:ro, ../protocol.py:/protocol.py:ro, data:/data]
volumes: {data: {}}
