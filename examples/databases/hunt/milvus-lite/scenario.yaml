scenario: milvus-lite
description: >-
  The write-ahead log preserves every write after a process crash. By default, it is not synced.
  https://github.com/milvus-io/milvus-lite/blob/main/milvus_lite/storage/wal.py
system: {compose: compose.yml}
workload: {generate: set, client: python3 /client.py, service: store, maintenance: [flush, rewrite, reopen]}
explore: {model: [crash]}
