services:
  etcd:
    image: quay.io/coreos/etcd:v3.4.23
    # By default the quota is 2 GB and there is no compaction. A quota of 0.5 MB fills within the run.
    command: >
      etcd --listen-client-urls http://0.0.0.0:2379 --advertise-client-urls http://etcd:2379
      --quota-backend-bytes 524288 --auto-compaction-mode periodic --auto-compaction-retention ${KEEP:-0}
    ports: ["2379:2379"]
