#!/bin/sh
# `write` adds an item to a set, and logs it once the replica has it. `verify` fails if a server lacks a logged item.
set -eu

# redis-cli has no read timeout.
redis() { timeout 15 redis-cli -e -h "$@"; }

touch /tmp/replicated
case $1 in
write)
    item=$(date +%s%N)
    # WAIT covers only the writes of its own connection. Its timeout exceeds the 5 s by which Redis delays a full sync.
    replies=$(printf 'SADD items %s\nWAIT 1 10000\n' "$item" | redis primary)
    [ "$replies" = "$(printf '1\n1')" ]
    echo "$item" >>/tmp/replicated
    ;;
verify)
    status=0
    for server in primary replica; do
        redis "$server" SMEMBERS items >/tmp/items
        if lost=$(grep -cvxFf /tmp/items /tmp/replicated); then
            echo "$server lacks $lost of $(wc -l </tmp/replicated) items"
            status=1
        fi
    done
    exit "$status"
    ;;
*) exit 2 ;;
esac
