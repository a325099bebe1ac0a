scenario: garage
description: >-
  With three replicas and the default consistency mode, a read includes every acknowledged write. The fsync options only reduce the
  risk of a loss, so power loss is excluded. https://garagehq.deuxfleurs.fr/documentation/reference-manual/configuration/
system: {compose: compose.yml}
workload: {generate: set, client: python3 /client.py, service: client, nodes: 'node*', concurrency: 3, rate: 3/s, maintenance: [rewrite, repair]}
explore: {model: [crash, network]}
