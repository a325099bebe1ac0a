#!/usr/bin/env bash
# Deletes the namespace and everything in it, including the primary's data.
set -euo pipefail

kubectl delete namespace highload-dns --ignore-not-found
