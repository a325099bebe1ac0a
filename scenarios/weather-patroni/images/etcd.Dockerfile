# Uses Debian's etcd package, so the build needs no other registry.
# The commands in the manifests match the official image.
FROM debian:bookworm-slim

RUN apt-get update \
 && apt-get install -y --no-install-recommends etcd-server etcd-client \
 && rm -rf /var/lib/apt/lists/* \
 && mkdir -p /var/lib/etcd && chown nobody /var/lib/etcd

ENV ETCDCTL_API=3
USER nobody
VOLUME /var/lib/etcd
EXPOSE 2379 2380
CMD ["etcd"]
