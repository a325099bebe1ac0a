# Two SplitDim instances behind nginx, backed by one key-value store.
#
#   client -> nginx:80 -> splitdim{1,2}:8080 -> kvstore:8081
#
# KVSTORE_MODE         local, kvstore, resilientkvstore, or transactionalkvstore (default)
# KVSTORE_EQUAL_VALUE  refuse (default), or accept: the behaviour of the course's store, which loses updates
# FRONT                two (default), or one: nginx proxies only to splitdim1. Use it with the `local` mode,
#                      in which each instance has its own balances

x-splitdim: &splitdim
  image: squall/splitdim
  build:
    context: ../..
    dockerfile: scenarios/splitdim/images/splitdim.Dockerfile
  environment:
    KVSTORE_MODE: ${KVSTORE_MODE:-transactionalkvstore}
    KVSTORE_ADDR: kvstore:8081
  # Matches the grace period of the original exercise.
  stop_grace_period: 600s
  deploy:
    resources:
      limits:
        cpus: "${SPLITDIM_CPUS:-0.1}"

services:
  kvstore:
    image: squall/kvstore
    build:
      context: ../..
      dockerfile: scenarios/splitdim/images/kvstore.Dockerfile
    container_name: kvstore
    environment:
      KVSTORE_EQUAL_VALUE: ${KVSTORE_EQUAL_VALUE:-refuse}
    volumes:
      - kvstore:/var/lib/kvstore
    ports:
      - "8081:8081"

  splitdim1:
    <<: *splitdim
    container_name: splitdim1

  splitdim2:
    <<: *splitdim
    container_name: splitdim2

  nginx:
    image: nginx:1.22
    build: ./nginx
    container_name: nginx
    volumes:
      - ./nginx/${FRONT:-two}.conf:/etc/nginx/nginx.conf:ro
    depends_on:
      - splitdim1
      - splitdim2
    ports:
      - "8080:80"

volumes:
  kvstore:
