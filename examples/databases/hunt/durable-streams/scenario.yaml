scenario: durable-streams
description: >-
  Acknowledged bytes persist until the stream is deleted. The file-backed store of the reference server syncs each append.
  https://github.com/durable-streams/durable-streams/blob/main/PROTOCOL.md
system: {compose: compose.yml}
workload: {generate: set, client: python3 /client.py, service: client, nodes: server, concurrency: 2}
explore: {model: [crash, power_loss]}
