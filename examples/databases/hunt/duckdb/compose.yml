services:
  store:
    image: squall-hunt-duckdb
    build: {context: .., args: {NAME: duckdb}}
    volumes: [./client.py:/client.py:ro, ../protocol.py:/protocol.py:ro, data:/data]
volumes: {data: {}}
