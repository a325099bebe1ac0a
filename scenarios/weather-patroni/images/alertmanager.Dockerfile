# Uses the Debian package, so the build needs no other registry.
FROM debian:bookworm-slim

RUN apt-get update \
 && apt-get install -y --no-install-recommends prometheus-alertmanager \
 && rm -rf /var/lib/apt/lists/* \
 && ln -s /usr/bin/prometheus-alertmanager /usr/local/bin/alertmanager \
 && mkdir -p /alertmanager && chown prometheus:prometheus /alertmanager

USER prometheus
EXPOSE 9093
