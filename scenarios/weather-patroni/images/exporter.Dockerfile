# Uses the Debian package, so the build needs no other registry.
FROM debian:bookworm-slim

RUN apt-get update \
 && apt-get install -y --no-install-recommends prometheus-postgres-exporter \
 && rm -rf /var/lib/apt/lists/* \
 && ln -s /usr/bin/prometheus-postgres-exporter /usr/local/bin/postgres_exporter

USER nobody
EXPOSE 9187
