services:
  redis:
    image: redis:7
    command: redis-server --dir /data --appendonly yes --appendfsync always --protected-mode no
    volumes: [redis:/data]
    restart: unless-stopped
  worker:
    image: redis:7
    command: sh /worker.sh
    environment:
      TAKE_WITH: ${TAKE_WITH:-BRPOP}
    volumes: [./worker.sh:/worker.sh:ro]
    depends_on: [redis]
    restart: unless-stopped
  tests:
    image: redis:7
    command: sleep infinity
    volumes: [./client.sh:/client.sh:ro]
    depends_on: [redis, worker]
volumes:
  redis:
