#!/bin/bash
set -e
OWN=tcp:10.5.0.1${HOSTNAME#node}:6644
SCHEMA='{"name": "test", "version": "1.0.0", "tables": {
  "registers": {"columns": {"key": {"type": "integer"}, "value": {"type": "string"}}, "indexes": [["key"]]},
  "requests": {"columns": {"id": {"type": "string"}}}}}'

has_left() { grep -qs '"note":"left"' /data/db; }
is_joining() { [[ $(ovs-appctl --target=/tmp/control cluster/status test) == *"Status: joining"* ]]; }

if [[ $HOSTNAME == node1 && ! -e /data/db ]]; then
    echo "$SCHEMA" >/tmp/schema
    ovsdb-tool create-cluster /data/db /tmp/schema "$OWN"
elif [[ ! -e /data/db ]] || has_left; then # A server that has left joins again with a new ID.
    rm -f /data/new
    ovsdb-tool join-cluster /data/new test "$OWN" $(printf '%s\n' tcp:10.5.0.1{1,2,3}:6644 | grep -v "$OWN")
    mv /data/new /data/db
fi
sync /data

# The thresholds for automatic compaction are not configurable.
while sleep $((2 + RANDOM % 4)); do
    if [[ $WORKAROUNDS != off ]] && is_joining; then continue; fi # See BUG.md.
    if has_left; then command=exit; else command=ovsdb-server/compact; fi
    ovs-appctl --target=/tmp/control $command || true
done &
exec ovsdb-server --unixctl=/tmp/control --remote=ptcp:6640 --verbose=syslog:off /data/db
