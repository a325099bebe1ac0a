services:
  store:
    image: squall-hunt-zvec
    build: {context: .., args: {NAME: zvec}}
    environment: {OMP_NUM_THREADS: 4} # Avoids the hang in BUG.md.
    volumes: [./client.py:/client.py:ro, ../protocol.py:/protocol.py:ro, data:/data]
volumes: {data: {}}
