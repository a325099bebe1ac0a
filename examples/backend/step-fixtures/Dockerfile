FROM debian:bookworm-slim
RUN apt-get update && apt-get install -y --no-install-recommends nodejs python3-pytest redis-server && rm -rf /var/lib/apt/lists/*
WORKDIR /app
COPY *.py *.mjs ./
USER nobody
