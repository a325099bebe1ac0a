# Build the binary first, in the repository root: cargo build --release --bin squall-service --features all
FROM debian:bookworm-slim

COPY target/release/squall-service /usr/local/bin/squall-service
# A new volume mounted here inherits this directory's owner.
RUN mkdir /var/lib/kvstore && chown nobody /var/lib/kvstore

USER nobody
VOLUME /var/lib/kvstore
EXPOSE 8081
CMD ["squall-service", "kvstore"]
