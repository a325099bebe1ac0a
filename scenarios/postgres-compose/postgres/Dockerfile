FROM debian:bookworm-slim

# Stop the package from creating a default cluster. The entrypoint creates one per container.
RUN mkdir -p /etc/postgresql-common \
 && echo "create_main_cluster = false" > /etc/postgresql-common/createcluster.conf \
 && apt-get update \
 && apt-get install -y --no-install-recommends postgresql-15 \
 && rm -rf /var/lib/apt/lists/*

ENV PGDATA=/var/lib/postgresql/data \
    PATH=/usr/lib/postgresql/15/bin:$PATH

COPY entrypoint.sh /usr/local/bin/entrypoint.sh

# initdb and postgres refuse to run as root.
USER postgres
EXPOSE 5432
# SIGINT is PostgreSQL's "fast" shutdown: it disconnects clients instead of waiting for them.
STOPSIGNAL SIGINT
ENTRYPOINT ["entrypoint.sh"]
