x-image: &image {image: squall-hunt-raft-io, build: .}
x-node: &node {<<: *image, restart: always}

services:
  node1: {<<: *node, command: server 1, volumes: [node1:/data], networks: {default: {ipv4_address: 10.5.0.11}}}
  node2: {<<: *node, command: server 2, volumes: [node2:/data], networks: {default: {ipv4_address: 10.5.0.12}}}
  node3: {<<: *node, command: server 3, volumes: [node3:/data], networks: {default: {ipv4_address: 10.5.0.13}}}
  client: {<<: *image, volumes: [./client.py:/client.py:ro, ../protocol.py:/protocol.py:ro]}
# The addresses are fixed, because the server resolves each name only once.
networks: {default: {ipam: {config: [subnet: 10.5.0.0/24]}}}
volumes: {node1: {}, node2: {}, node3: {}}
