# PostgreSQL 15 and the Patroni agent. Build the binary first, in the repository root:
# cargo build --release --bin squall-service --features all
FROM debian:bookworm-slim

# The pods in k8s/postgres.yaml run as uid 999, and initdb needs a name for it.
RUN useradd --system --uid 999 --user-group --home-dir /var/lib/postgresql postgres \
 && apt-get update \
 && apt-get install -y --no-install-recommends curl postgresql-15 \
 && rm -rf /var/lib/apt/lists/* /var/lib/postgresql/* \
 && chown postgres:postgres /var/lib/postgresql

COPY target/release/squall-service /usr/local/bin/squall-service

ENV PATH=/usr/lib/postgresql/15/bin:/usr/local/bin:/usr/bin:/bin
USER postgres
VOLUME /var/lib/postgresql
EXPOSE 5432 8008
