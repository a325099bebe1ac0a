services:
  store:
    image: squall-hunt-lmdb-js
    build: {context: .., args: {NAME: lmdb-js}}
    volumes: [./client.mjs:/client.mjs:ro, ../protocol.mjs:/protocol.mjs:ro, data:/data]
volumes: {data: {}}
