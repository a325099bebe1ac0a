scenario: garage
description: >-
  With three replicas and the default consistency mode, a read includes every acknowledged write. The fsync options only reduce the
  risk of a loss, so power loss is excluded. https://garagehq.deuxfleurs.fr/documentation/reference-manual/configuration/
system: {compose: compose.yml}
workload: {generate: set, client: python3 /client.py, service: client, nodes: 'node*', concurrency: 3, rate: 3/s, maintenance: [rewrite, repair]}
explore: {model: [crash, network]}
variants:
  membership:
    system:
      override:
        services:
          node4:
            image: squall-hunt-garage
            command: bash /start.sh
            restart: always
            hostname: node4
            volumes: [./start.sh:/start.sh:ro, ./garage.toml:/etc/garage.toml:ro, /data]
    workload: {maintenance: [change_layout]}
