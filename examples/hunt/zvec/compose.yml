services:
  store:
    image: squall-hunt-zvec
    build: {context: .., args: {NAME: zvec}}
    environment: {OMP_NUM_THREADS: 4} # Queries can deadlock if the thread pool of Arrow has only one thread.
    volumes: [./client.py:/client.py:ro, ../protocol.py:/protocol.py:ro, data:/data]
volumes: {data: {}}
