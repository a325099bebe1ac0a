x-image: &image
  image: squall-hunt-nomad
  build: {context: .., args: {NAME: nomad}}
x-node: &node
  <<: *image
  command: bash /start.sh
  restart: always

services:
  node1:
    <<: *node
    hostname: node1
    volumes: [./start.sh:/start.sh:ro, ./nomad.hcl:/nomad.hcl:ro, node1:/data]
    networks: {default: {ipv4_address: 10.5.0.11}}
  node2:
    <<: *node
    hostname: node2
    volumes: [./start.sh:/start.sh:ro, ./nomad.hcl:/nomad.hcl:ro, node2:/data]
    networks: {default: {ipv4_address: 10.5.0.12}}
  node3:
    <<: *node
    hostname: node3
    volumes: [./start.sh:/start.sh:ro, ./nomad.hcl:/nomad.hcl:ro, node3:/data]
    networks: {default: {ipv4_address: 10.5.0.13}}
  client: {<<: *image, volumes: [./client.py:/client.py:ro, ../protocol.py:/protocol.py:ro]}
# The addresses are fixed, because servers that swap IP addresses at a restart do not form a cluster again.
networks: {default: {ipam: {config: [subnet: 10.5.0.0/24]}}}
volumes: {node1: {}, node2: {}, node3: {}}
