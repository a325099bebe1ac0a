#!/bin/sh
# Sends 20 requests, 0.5 s apart, and prints each response.
set -eu

url=${1:-http://localhost:8080/data}
requests=20

echo "Send $requests requests to $url..."
for _ in $(seq "$requests"); do
    curl --silent --show-error "$url" || true
    echo
    sleep 0.5
done
