#!/bin/sh
# Applies generated requests to the emulator's store and to an empty real etcd, and compares the responses.
# Uses the loopback ports 23479 and 23480.
set -eu
cd "$(dirname "$0")/../../../.."
data=$(mktemp -d)
export SQUALL_ETCD=http://127.0.0.1:23479
etcd --data-dir "$data/etcd" --listen-client-urls $SQUALL_ETCD --advertise-client-urls $SQUALL_ETCD \
    --listen-peer-urls http://127.0.0.1:23480 2>"$data/log" &
trap 'kill $!; wait; rm -r "$data"' EXIT
trap 'exit 1' INT TERM
curl -fsS --retry 30 --retry-delay 1 --retry-all-errors $SQUALL_ETCD/health
tools/test-ignored store_responses_match_those_on_real_etcd
