x-member: &member
  image: quay.io/coreos/etcd:v${VERSION:-3.4.3}
  restart: always

x-environment: &environment
  ETCD_DATA_DIR: /data
  ETCD_LISTEN_CLIENT_URLS: http://0.0.0.0:2379
  ETCD_LISTEN_PEER_URLS: http://0.0.0.0:2380
  ETCD_INITIAL_CLUSTER: etcd1=http://etcd1:2380
  ETCD_SNAPSHOT_COUNT: 50 # a short run never reaches the default, 100,000

services:
  etcd1:
    <<: *member
    environment:
      <<: *environment
      ETCD_NAME: etcd1
      ETCD_ADVERTISE_CLIENT_URLS: http://etcd1:2379
      ETCD_INITIAL_ADVERTISE_PEER_URLS: http://etcd1:2380
    volumes: ["etcd1:/data"]
  client:
    image: squall-bugs-client
    build: ../client-image
    volumes: ["../../clients:/clients:ro"]

volumes: {etcd1: {}}
