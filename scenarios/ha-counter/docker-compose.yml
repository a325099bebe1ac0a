# Three counters behind nginx, backed by three etcd members.
#
#   client -> nginx:80 -> counter{1,2,3}:8080 -> etcd{0,1,2}:2379 (peer port 2380)
#
# INCREMENT_MODE  coalesced (default), cas, lock, or lock-early-release (the original, which loses increments)

x-etcd: &etcd
  image: squall/etcd
  build:
    context: .
    dockerfile: images/etcd.Dockerfile
  environment: &members
    ETCD_DATA_DIR: /var/lib/etcd/member
    ETCD_LISTEN_CLIENT_URLS: http://0.0.0.0:2379
    ETCD_LISTEN_PEER_URLS: http://0.0.0.0:2380
    ETCD_INITIAL_CLUSTER: etcd0=http://etcd0:2380,etcd1=http://etcd1:2380,etcd2=http://etcd2:2380
    ETCD_INITIAL_CLUSTER_TOKEN: ha-counter
    ETCD_INITIAL_CLUSTER_STATE: new

x-counter: &counter
  image: squall/counter
  build:
    context: ../..
    dockerfile: scenarios/ha-counter/images/counter.Dockerfile
  # Matches the original's termination grace period.
  stop_grace_period: 45s
  deploy:
    resources:
      limits:
        cpus: "1"

x-etcd-config: &etcd-config
  ETCD_ENDPOINTS: http://etcd0:2379,http://etcd1:2379,http://etcd2:2379
  INCREMENT_MODE: ${INCREMENT_MODE:-coalesced}
  MY_NODE_NAME: compose
  # Log each read and write, for history diagrams.
  LOG_STEPS: "on"

services:
  etcd0:
    <<: *etcd
    container_name: etcd0
    command: [etcd, --name, etcd0, --advertise-client-urls, "http://etcd0:2379", --initial-advertise-peer-urls, "http://etcd0:2380"]
    volumes:
      - etcd0:/var/lib/etcd

  etcd1:
    <<: *etcd
    container_name: etcd1
    command: [etcd, --name, etcd1, --advertise-client-urls, "http://etcd1:2379", --initial-advertise-peer-urls, "http://etcd1:2380"]
    volumes:
      - etcd1:/var/lib/etcd

  etcd2:
    <<: *etcd
    container_name: etcd2
    command: [etcd, --name, etcd2, --advertise-client-urls, "http://etcd2:2379", --initial-advertise-peer-urls, "http://etcd2:2380"]
    volumes:
      - etcd2:/var/lib/etcd

  counter1:
    <<: *counter
    container_name: counter1
    environment:
      <<: *etcd-config
      MY_POD_NAME: counter1

  counter2:
    <<: *counter
    container_name: counter2
    environment:
      <<: *etcd-config
      MY_POD_NAME: counter2

  counter3:
    <<: *counter
    container_name: counter3
    environment:
      <<: *etcd-config
      MY_POD_NAME: counter3

  nginx:
    image: nginx:1.22
    build: ./nginx
    container_name: nginx
    volumes:
      - ./nginx/nginx.conf:/etc/nginx/nginx.conf:ro
    depends_on:
      - counter1
      - counter2
      - counter3
    ports:
      - "8080:80"

volumes:
  etcd0:
  etcd1:
  etcd2:
