services:
  store:
    image: squall-hunt-nobroker
    build: {context: .., args: {NAME: nobroker}}
    volumes: [./client.py:/client.py:ro, ../protocol.py:/protocol.py:ro, data:/data]
volumes: {data: {}}
