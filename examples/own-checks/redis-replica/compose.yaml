services:
  primary:
    image: redis:7
    # The bug: by default, the primary relies on its replica instead of its disk.
    command: redis-server --dir /data --save "" --appendonly ${APPENDONLY:-no} --appendfsync always --protected-mode no
    volumes: [primary:/data]
    restart: unless-stopped
  replica:
    image: redis:7
    command: redis-server --dir /data --save "" --appendonly yes --replicaof primary 6379 --protected-mode no
    volumes: [replica:/data]
    depends_on: [primary]
    restart: unless-stopped
  tests:
    image: redis:7
    command: sleep infinity
    volumes: [./check.sh:/check.sh:ro]
    depends_on: [primary, replica]
volumes:
  primary:
  replica:
