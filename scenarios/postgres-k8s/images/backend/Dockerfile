# Build the binary first, in the repository root: cargo build --release --bin squall-service --features all
FROM debian:bookworm-slim

COPY target/release/squall-service /usr/local/bin/squall-service

# A numeric uid lets the kubelet verify that the user is not root.
USER 65534
EXPOSE 8000
CMD ["squall-service", "users-api"]
