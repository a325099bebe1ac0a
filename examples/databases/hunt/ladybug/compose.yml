services:
  store:
    image: squall-hunt-ladybug
    build: {context: .., args: {NAME: ladybug}}
    volumes: [./client.py:/client.py:ro, ../protocol.py:/protocol.py:ro, data:/data]
volumes: {data: {}}
