FROM debian:bookworm-slim

RUN apt-get update \
 && apt-get install -y --no-install-recommends haproxy \
 && rm -rf /var/lib/apt/lists/*

USER haproxy
EXPOSE 5432 8404
# SIGUSR1 is HAProxy's graceful shutdown: open sessions complete.
STOPSIGNAL SIGUSR1
# -W: master and worker process; -db: stay in the foreground.
CMD ["haproxy", "-W", "-db", "-f", "/usr/local/etc/haproxy/haproxy.cfg"]
