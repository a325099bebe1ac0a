services:
  store:
    image: squall-hunt-minigraf
    build: {context: .., args: {NAME: minigraf}}
    volumes: [./client.py:/client.py:ro, ../protocol.py:/protocol.py:ro, data:/data]
volumes: {data: {}}
