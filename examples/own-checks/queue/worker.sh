#!/bin/sh
# Takes jobs from the Redis list `jobs`, one at a time, and adds each to the set `finished`.
set -u

# redis-cli has no read timeout.
redis() { timeout 10 redis-cli -e -h redis "$@"; }

# Prints the next job, or nothing.
take() {
    if [ "$TAKE_WITH" = BRPOP ]; then
        # The bug: from here until the job is finished, only this process has it.
        redis BRPOP jobs 5 | tail -n 1
    else
        # A job stays in `active` until it is finished, so a restart or a lost response only delays it.
        redis LINDEX active 0 | grep . || redis BLMOVE jobs active RIGHT RIGHT 5
    fi
}

# Idempotent, because a job can be delivered twice.
finish() {
    redis SADD finished "$1" && redis LPUSH "reply:$1" ok && redis EXPIRE "reply:$1" 60 && redis LREM active 0 "$1"
}

while true; do
    job=$(take)
    if [ -z "$job" ]; then
        sleep 1
        continue
    fi
    echo "processing $job"
    sleep 3
    until finish "$job" >/dev/null; do sleep 2; done
done
