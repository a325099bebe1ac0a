#!/bin/sh
# `submit` enqueues a job, logs that Redis has accepted it, and waits for its reply. `verify` fails if a logged job is not finished.
set -eu

# redis-cli has no read timeout.
redis() { timeout 25 redis-cli -e -h redis "$@"; }

touch /tmp/accepted
case $1 in
submit)
    job=$(date +%s%N)
    redis LPUSH jobs "$job" >/dev/null
    echo "$job" >>/tmp/accepted
    redis BRPOP "reply:$job" 20 | grep -qx ok
    ;;
verify)
    redis SMEMBERS finished >/tmp/finished
    if missing=$(grep -vxFf /tmp/finished /tmp/accepted); then
        echo "not finished: $missing"
        exit 1
    fi
    ;;
*) exit 2 ;;
esac
