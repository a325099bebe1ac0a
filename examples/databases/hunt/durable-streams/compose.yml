x-image: &image
  image: squall-hunt-durable-streams
  build: {context: .., args: {NAME: durable-streams}}

services:
  server: {<<: *image, command: node /server.mjs, restart: always, volumes: [./server.mjs:/server.mjs:ro, data:/data]}
  client: {<<: *image, volumes: [./client.py:/client.py:ro, ../protocol.py:/protocol.py:ro]}
volumes: {data: {}}
