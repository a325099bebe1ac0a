x-image: &image {image: squall-hunt-ovsdb, build: .}
# As process 1, the server would abort on SIGTERM.
x-node: &node {<<: *image, command: bash /start.sh, init: true, environment: {OVS_RUNDIR: /tmp}, restart: always}

services:
  node1: {<<: *node, hostname: node1, volumes: [./start.sh:/start.sh:ro, node1:/data], networks: {default: {ipv4_address: 10.5.0.11}}}
  node2: {<<: *node, hostname: node2, volumes: [./start.sh:/start.sh:ro, node2:/data], networks: {default: {ipv4_address: 10.5.0.12}}}
  node3: {<<: *node, hostname: node3, volumes: [./start.sh:/start.sh:ro, node3:/data], networks: {default: {ipv4_address: 10.5.0.13}}}
  client: {<<: *image, volumes: [./client.py:/client.py:ro, ../protocol.py:/protocol.py:ro]}
networks: {default: {ipam: {config: [subnet: 10.5.0.0/24]}}}
volumes: {node1: {}, node2: {}, node3: {}}
