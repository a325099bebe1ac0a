services:
  store:
    image: squall-hunt-persist-queue
    build: {context: .., args: {NAME: persist-queue}}
    volumes: [./client.py:/client.py:ro, ../protocol.py:/protocol.py:ro, data:/data]
volumes: {data: {}}
