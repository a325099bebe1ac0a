FROM debian:stable-slim
RUN apt-get update && apt-get install -y --no-install-recommends python3-grpcio
WORKDIR /app
COPY *.py .
