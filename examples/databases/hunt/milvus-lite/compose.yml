services:
  store:
    image: squall-hunt-milvus-lite
    build: {context: .., args: {NAME: milvus-lite}}
    volumes: [./client.py:/client.py:ro, ../protocol.py:/protocol.py:ro, data:/data]
volumes: {data: {}}
