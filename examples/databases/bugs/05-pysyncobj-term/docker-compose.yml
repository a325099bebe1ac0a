x-node: &node
  image: squall-bugs-pysyncobj:${VERSION:-0.3.11}
  build: {context: ., args: {VERSION: "${VERSION:-0.3.11}"}}
  command: [python3, /server.py]
  environment: {NODES: node1 node2 node3}
  restart: always

services:
  node1: {<<: *node, hostname: node1, volumes: ["./server.py:/server.py:ro", "node1:/data"]}
  node2: {<<: *node, hostname: node2, volumes: ["./server.py:/server.py:ro", "node2:/data"]}
  node3: {<<: *node, hostname: node3, volumes: ["./server.py:/server.py:ro", "node3:/data"]}
  client:
    image: squall-bugs-client
    build: ../client-image
    volumes: ["./client.py:/client.py:ro"]

volumes: {node1: {}, node2: {}, node3: {}}
