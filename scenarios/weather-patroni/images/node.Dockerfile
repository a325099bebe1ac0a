# Build the binary first, in the repository root: cargo build --release --bin squall-service --features all
FROM debian:bookworm-slim

# Scenarios use curl to control the `witness` service.
RUN apt-get update \
 && apt-get install -y --no-install-recommends curl \
 && rm -rf /var/lib/apt/lists/*

COPY target/release/squall-service /usr/local/bin/squall-service

USER nobody
EXPOSE 8080 8081 8090
