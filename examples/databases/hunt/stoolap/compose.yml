services:
  store:
    image: squall-hunt-stoolap
    build: {context: .., args: {NAME: stoolap}}
    volumes: [./client.py:/client.py:ro, ../protocol.py:/protocol.py:ro, data:/data]
volumes: {data: {}}
