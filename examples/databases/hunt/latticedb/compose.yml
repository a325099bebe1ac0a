services:
  store:
    image: squall-hunt-latticedb
    build: {context: .., args: {NAME: latticedb}}
    volumes: [./client.py:/client.py:ro, ../protocol.py:/protocol.py:ro, data:/data]
volumes: {data: {}}
