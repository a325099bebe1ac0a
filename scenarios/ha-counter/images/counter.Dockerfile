# Build the binary first, in the repository root: cargo build --release --bin squall-service --features all
FROM debian:bookworm-slim

COPY target/release/squall-service /usr/local/bin/squall-service

USER nobody
EXPOSE 8080
CMD ["squall-service", "counter"]
