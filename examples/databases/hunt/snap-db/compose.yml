services:
  store:
    image: squall-hunt-snap-db
    build: {context: .., args: {NAME: snap-db}}
    volumes: [./client.mjs:/client.mjs:ro, ../protocol.mjs:/protocol.mjs:ro, data:/data]
volumes: {data: {}}
