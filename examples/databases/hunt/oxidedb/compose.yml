x-image: &image
  image: squall-hunt-oxidedb
  build: {context: .., args: {NAME: oxidedb}}
x-node: &node
  <<: *image
  entrypoint: python3 -m oxidedb.launcher --port 8001 --data-dir /data --num-shards 1 --tso-group-size 1 --no-stdin-watch
  restart: always

services:
  node1: {<<: *node, command: '--node-id 1 --host node1 --peers 2@node2:8001,3@node3:8001', volumes: [node1:/data]}
  node2: {<<: *node, command: '--node-id 2 --host node2 --peers 1@node1:8001,3@node3:8001', volumes: [node2:/data]}
  node3: {<<: *node, command: '--node-id 3 --host node3 --peers 1@node1:8001,2@node2:8001', volumes: [node3:/data]}
  client: {<<: *image, volumes: [./client.py:/client.py:ro, ../protocol.py:/protocol.py:ro]}
volumes: {node1: {}, node2: {}, node3: {}}
