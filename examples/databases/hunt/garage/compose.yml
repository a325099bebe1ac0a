x-image: &image
  image: squall-hunt-garage
  build: {context: .., args: {NAME: garage}}
x-node: &node {<<: *image, command: bash /start.sh, restart: always}

services:
  node1: {<<: *node, hostname: node1, volumes: [./start.sh:/start.sh:ro, ./garage.toml:/etc/garage.toml:ro, node1:/data]}
  node2: {<<: *node, hostname: node2, volumes: [./start.sh:/start.sh:ro, ./garage.toml:/etc/garage.toml:ro, node2:/data]}
  node3: {<<: *node, hostname: node3, volumes: [./start.sh:/start.sh:ro, ./garage.toml:/etc/garage.toml:ro, node3:/data]}
  client: {<<: *image, volumes: [./client.py:/client.py:ro, ../protocol.py:/protocol.py:ro]}
volumes: {node1: {}, node2: {}, node3: {}}
