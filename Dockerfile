# An image with `squall` and commonly used real programs:
#
#     cargo xtask release && docker build -t squall -f Dockerfile target/dist
#     docker run --rm -v "$PWD:/work" squall run .
FROM debian:12-slim
COPY squall_*.deb /tmp/
RUN apt-get update \
    && DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends /tmp/squall_*.deb \
        busybox-static curl etcd-client etcd-server haproxy mariadb-server memcached nginx-light nodejs pgbouncer \
        postgresql prometheus prometheus-alertmanager python3-flask python3-psycopg2 python3-redis rabbitmq-server redis-server \
    && rm -rf /var/lib/apt/lists/* /tmp/squall_*.deb \
    && useradd --create-home squall
USER squall
WORKDIR /work
ENTRYPOINT ["squall"]
CMD ["--help"]
